// Loads the app's module on every request, as a framework's dev server would. Each request adds an offer and returns
// the status of every node seen so far.
const nodes = new Set()

const configureServer = (server) => {
  server.middlewares.use(async (request, response) => {
    const { gossip, offers } = await server.ssrLoadModule('/cluster.ts')
    nodes.add(gossip)
    const reply = await offers.add(request.url)
    response.end(JSON.stringify({ reply, statuses: [...nodes].map(({ status }) => status) }))
  })
}

export default {
  plugins: [{ name: 'offers', configureServer }],
  // Otherwise the watcher drops a change that follows another one within 50 ms.
  server: { host: '127.0.0.1', watch: { awaitWriteFinish: { stabilityThreshold: 50, pollInterval: 10 } } },
}
