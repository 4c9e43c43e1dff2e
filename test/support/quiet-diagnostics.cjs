// Many tests cause faults on purpose, and do not subscribe to `diagnostics$`. Set PRINT_DIAGNOSTICS=1 to see what their nodes print.
const printError = console.error.bind(console)

console.error = (...parts) => {
  const isDiagnostic = /^grapevine-rx (warning|error) /.test(String(parts[0]))
  if (!isDiagnostic || process.env.PRINT_DIAGNOSTICS) printError(...parts)
}
