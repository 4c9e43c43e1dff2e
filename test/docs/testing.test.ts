import { runInNewContext } from 'node:vm'
import * as rxjs from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import * as protocol from '../../src/protocol/index.js'
import * as testing from '../../src/testing/index.js'
import { blockWith, codeSpans, read } from './support.js'

const page = read('docs/guides/testing.md')

describe('docs/guides/testing.md', () => {
  it('names everything that grapevine-rx/testing exports', () => {
    const named = codeSpans(page).map((span) => /^[\w$]+/.exec(span)?.[0])
    expect(Object.keys(testing).filter((name) => !named.includes(name))).toEqual([])
  })

  it('matches the members of SimulatedCluster', () => {
    const internal = ['constructor', 'node']
    const members = Object.getOwnPropertyNames(testing.SimulatedCluster.prototype).filter(
      (name) => !internal.includes(name),
    )
    const named = codeSpans(page).map((span) => /^[\w$]+/.exec(span)?.[0])
    expect(members.filter((name) => !named.includes(name))).toEqual([])
  })
})

// Without their imports and type arguments, these blocks are plain JavaScript.
test.each([
  ['README.md', 'withCluster('],
  ['docs/guides/testing.md', 'runUntil('],
  ['docs/guides/testing.md', 'inputCostMs'],
  ['docs/guides/testing.md', 'withCluster('],
  ['docs/guides/testing.md', 'testScheduler.run('],
  ['docs/reference/protocol-streams.md', 'createNodeState('],
])('the test in %s with "%s" passes', (path, text) => {
  const code = blockWith(path, text).replace(/^import .*|(?<=SimulatedCluster)<.*>/gm, '')
  expect(() => void runInNewContext(code, { ...rxjs, ...testing, ...protocol, TestScheduler, expect })).not.toThrow()
})

test('the sum in docs/guides/services.md adds the values of all nodes, and drops that of a failed node', () => {
  const cluster = new testing.SimulatedCluster()
  const nodes = cluster.startMany(['a', 'b', 'c'])
  nodes.forEach((node, index) => node.set('requestsPerSecond', 10 ** index))
  const log = jest.fn()
  const code = blockWith('docs/guides/services.md', 'all workers together')
  runInNewContext(code, { ...rxjs, gossip: nodes[0], console: { log } })
  cluster.advanceBy(5000)
  expect(log).toHaveBeenLastCalledWith('all workers together: 111 requests per second')
  cluster.crash('b')
  cluster.advanceBy(5000)
  expect(log).toHaveBeenLastCalledWith('all workers together: 101 requests per second')
})
