// Silences printed diagnostics, because many tests cause faults on purpose without subscribing to `diagnostics$`. Set
// PRINT_DIAGNOSTICS=1 to see them.
const printError = console.error.bind(console)

console.error = (...parts) => {
  const isDiagnostic = /^grapevine-rx (warning|error) /.test(String(parts[0]))
  if (!isDiagnostic || process.env.PRINT_DIAGNOSTICS) printError(...parts)
}
