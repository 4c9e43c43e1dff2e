// Loads the entry point named on the command line and prints the result, to test the entry points that depend on other
// packages. The paths are string literals so that bundlers can resolve them.
const entryPoints = {
  core: () => require('grapevine-rx'),
  graphql: () => require('grapevine-rx/graphql'),
  inspector: () => require('grapevine-rx/inspector'),
  nestjs: () => require('grapevine-rx/nestjs'),
  'nestjs/inspector': () => require('grapevine-rx/nestjs/inspector'),
  'nestjs/microservices': () => require('grapevine-rx/nestjs/microservices'),
  'nestjs/socket.io': () => require('grapevine-rx/nestjs/socket.io'),
  next: () => require('grapevine-rx/next'),
  opentelemetry: () => require('grapevine-rx/opentelemetry'),
  'rate-limit': () => require('grapevine-rx/rate-limit'),
  'socket.io': () => require('grapevine-rx/socket.io'),
}

const resultOf = (load) => {
  try {
    load()
    return 'loads'
  } catch ({ code, message }) {
    return `${code}: ${message}`
  }
}

const [, , name] = process.argv
console.log(resultOf(entryPoints[name]))
