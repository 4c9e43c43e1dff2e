// Two nodes in one process discover each other and share a typed value.
//
// bob prints ada's load. Then ada shuts down gracefully, so bob reports her as `left` rather than `failed`.
import { createGossip, ofKey } from 'grapevine-rx'
import * as t from 'io-ts'
import { take, takeWhile } from 'rxjs'

const schema = { load: t.number, role: t.string }

await using ada = createGossip({ cluster: 'quickstart', name: 'ada', schema })
ada.membership$.pipe(take(1)).subscribe(({ kind, peer }) => {
  console.log(`ada: ${peer} ${kind}`)
  ada.set('load', 0.3)
})
await ada.start()

const seeds = [`127.0.0.1:${ada.address.port}`]
await using bob = createGossip({ cluster: 'quickstart', name: 'bob', seeds, schema })
const goodbye = bob.membership$
  .pipe(takeWhile(({ kind }) => kind !== 'left', true))
  .forEach(({ kind, peer }) => console.log(`bob: ${peer} ${kind}`))
const loads$ = bob.updates$.pipe(ofKey('load'))
const learnt = loads$.pipe(take(1)).forEach(({ peer, value }) => console.log(`bob: ${peer}'s load is ${value}`))
await bob.start()

await learnt
await ada.leave()
await goodbye
