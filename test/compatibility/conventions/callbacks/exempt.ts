// The callbacks whose results we don't check. A name that ends in `.*` covers an object's methods, but not their
// parameters.
import type { Rows } from './row.js'

const exempt = (reason: string, ...names: string[]): Rows =>
  Object.fromEntries(names.map((name) => [name, { treatment: 'exempt', reason }]))

export const exemptRows: Rows = {
  ...exempt(
    "it's a listener, whose result means nothing",
    'GossipClient.on(callback)',
    'GossipClient.publish(callback)',
    'GossipEnvironment.watch',
    'Gossiper.start(callback)',
    'Gossiper.stop(callback)',
    'Links.tap(tap)',
    'SimulatedClusterOptions.watch',
    'sendEvents(onError)',
  ),
  ...exempt(
    "it's scheduled work, whose result RxJS's schedulers ignore too",
    'NodeTime.schedule(work)',
    'NodeTime.whenRunning(work)',
    'SimulatedCore.run(work)',
    'VirtualScheduler.schedule(work)',
  ),
  ...exempt(
    "it's a command that nothing waits for; a transport reports failures in problems$",
    'Origin.reply',
    'Received.reply',
    'SessionConnection.*',
    'Transport.prefetch',
    'Transport.send',
  ),
  ...exempt(
    'the library creates this object, and the application only passes it back',
    'ClusterStreams.*',
    'EntrySnapshot.*',
    'Gossip.*',
    'GossipLifecycle.*',
    'GossipTestingModule.forRoot(cluster).*',
    'InspectedMap.from.*',
    'Jobs.*',
    'MapFeedOptions.from.*',
    'Messages.*',
    'Namespace.*',
    'NodeState.*',
    'PresenceFeedOptions.from.*',
    'PresenceList.*',
    'SeedRegistry.*',
    'Session.*',
    'Sessions.*',
    'Sink.*',
  ),
  ...exempt(
    'Node, a web framework, a database driver or a metrics client implements it',
    'HttpResponse.*',
    'HttpServer.*',
    'NodeResponse.*',
    'PostgresPool.on',
    'PrometheusRegistry.*',
    'SqliteDatabase.exec',
  ),
  ...exempt(
    'this low-level hook goes straight to the core or the simulated network, so only its type requires a plain result',
    'EntrySnapshot.values(includes)',
    'Origin.isOpen',
    'Received.isOpen',
    'SimulatedNetworkOptions.random',
    'createNodeState(random)',
  ),
}
