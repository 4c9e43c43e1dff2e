import { Records } from '../../../src/network/channels/records.js'
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { Keyring } from '../../../src/network/security/keyring.js'

const key = readKey(generateKey())!
const frame = Buffer.from('a secret')
const forged = 'changed, repeated or left out'

const end = (role: 'dialler' | 'acceptor'): Records => new Records(new Keyring([key]), role === 'dialler')
const saltOf = ({ saltRecord }: Records): Buffer => Buffer.concat(saltRecord)
const nextRecord = (sender: Records): Buffer => Buffer.concat(sender.wrap(frame))

const connected = () => {
  const [dialler, acceptor] = [end('dialler'), end('acceptor')]
  dialler.readSalt(saltOf(acceptor))
  acceptor.readSalt(saltOf(dialler))
  return { dialler, acceptor }
}

test('the same frame is encrypted differently on each connection, in each direction and each time', () => {
  const ends = [connected(), connected()].flatMap(({ dialler, acceptor }) => [dialler, acceptor])
  const records = [...ends, ...ends].map((sender) => nextRecord(sender).toString('latin1'))
  expect(new Set(records).size).toBe(8)
  expect(records.join()).not.toContain('secret')
})

test('a repeated record is refused', () => {
  const { dialler, acceptor } = connected()
  const record = nextRecord(dialler)
  expect(acceptor.unwrap(record)).toEqual(frame)
  expect(() => acceptor.unwrap(record)).toThrow(forged)
})

test('the record after an omitted one is refused', () => {
  const { dialler, acceptor } = connected()
  nextRecord(dialler)
  expect(() => acceptor.unwrap(nextRecord(dialler))).toThrow(forged)
})

test('a record with any one byte changed, or cut at any length, is refused', () => {
  const changes = [
    (record: Buffer, i: number) => record.fill(record[i]! ^ 3, i, i + 1),
    (record: Buffer, i: number) => record.subarray(0, i),
  ]
  for (const i of nextRecord(connected().dialler).keys()) {
    for (const change of changes) {
      const { dialler, acceptor } = connected()
      expect(() => acceptor.unwrap(change(nextRecord(dialler), i))).toThrow(/a record|the sender uses/)
    }
  }
})

test('a dialler refuses its own records if an attacker reflects the connection', () => {
  const dialler = end('dialler')
  dialler.readSalt(saltOf(dialler))
  expect(() => dialler.unwrap(nextRecord(dialler))).toThrow(forged)
})

test.each([
  ['dialler', 'acceptor'],
  ['acceptor', 'dialler'],
] as const)('a recording of the %s is refused by any later %s', (from, to) => {
  const [recorded, later] = [connected()[from], end(to)]
  later.readSalt(saltOf(recorded))
  expect(() => later.unwrap(nextRecord(recorded))).toThrow(forged)
})

test('a salt has 128 bits, and a shorter one is refused', () => {
  const salt = saltOf(end('dialler'))
  expect(salt).toHaveLength(1 + 16)
  expect(() => end('acceptor').readSalt(salt.subarray(0, -1))).toThrow('not a salt')
})

test('gossip and the two directions of a channel derive different secrets from the same key and salt', () => {
  const uses = ['gossip', 'channel dialler', 'channel acceptor'] as const
  expect(new Set(uses.map((use) => key.secretOf('00', use).export().toString('hex'))).size).toBe(3)
})
