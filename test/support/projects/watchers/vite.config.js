// As a framework does, this server loads a module for each request. It adds an offer, and tells the status of each node so far.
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
