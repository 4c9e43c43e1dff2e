import { InboundConnections } from '../../../../src/gossip/core/failure-detection/inbound-connections.js'
import { digest, origin } from '../support/scene.js'

test("InboundConnections keeps a regular peer's last four connections while 100 other peers come and go", () => {
  const connections = new InboundConnections()
  const dial = (name: string, port: number): void =>
    connections.note({ ...digest(name), origin: { ...origin, from: `${name}:${port}`, reply: () => undefined } })
  for (let i = 0; i < 100; i++) {
    if (i % 10 === 0) dial('steady', i)
    dial(`pod-${i}`, i)
  }
  const addressesOf = (name: string): string[] => connections.from(name).map(({ from }) => from)
  expect(addressesOf('steady')).toEqual(['steady:60', 'steady:70', 'steady:80', 'steady:90'])
  expect([addressesOf('pod-84'), addressesOf('pod-85')]).toEqual([[], ['pod-85:85']])
})
