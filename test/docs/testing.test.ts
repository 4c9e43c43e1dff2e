import { runInNewContext } from 'node:vm'
import * as testing from '../../src/testing/index.js'
import { codeSpans, read } from './support.js'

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

describe('the examples in docs/guides/testing.md', () => {
  const blocks = [...page.matchAll(/<!-- run:.*?-->\s+```ts\n([\s\S]*?)```/g)].map(([, code = '']) => code)
  const { SimulatedCluster, withCluster } = testing

  it.each(blocks)('%s', (code) => {
    // plain JavaScript, so that they run as they stand
    expect(() => void runInNewContext(code, { SimulatedCluster, withCluster })).not.toThrow()
  })

  it('exist', () => expect(blocks.length).toBeGreaterThan(1))
})
