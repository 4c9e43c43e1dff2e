import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Transcript } from './transcript.js'

/** `UPDATE_TRANSCRIPTS=1 npx jest test/clusters/transcripts` writes the files again. Read the difference before you commit it. */
const isUpdate = process.env['UPDATE_TRANSCRIPTS'] === '1'

const expectFile = (name: string, { text }: Transcript): void => {
  const file = join(__dirname, `${name}.txt`)
  if (isUpdate) writeFileSync(file, text)
  expect(text).toBe(readFileSync(file, 'utf8'))
}

describe('golden transcripts (UPDATE_TRANSCRIPTS=1 writes them again)', () => {
  it('match the messages and events of a write', () => {
    const lab = new Transcript(
      'A write: it is pushed once. If the push gets lost, a pull or a round delivers the write.',
    )
    const [ada, , cleo] = lab.cluster('ada', 'bob', 'cleo')
    lab.note('The nodes find each other')
    lab.run(5000)
    lab.note('ada sets load = 0.3', { messages: true })
    lab.set(ada!, 'load', 0.3)
    for (let i = 0; i < 10; i++) {
      lab.advance(10)
      lab.deliverAll()
    }
    lab.note('ada sets role = api, and the push to cleo gets lost', { messages: true })
    lab.reaches = (_, to) => to !== cleo
    lab.set(ada!, 'role', 'api')
    for (let i = 0; i < 10; i++) {
      lab.advance(10)
      lab.deliverAll()
      lab.reaches = () => true
    }
    lab.note('ada sets load = 0.4, and no rumor reaches cleo', { messages: true })
    lab.reaches = (_, to) => to !== cleo
    lab.set(ada!, 'load', 0.4)
    for (let i = 0; i < 10; i++) {
      lab.advance(10)
      lab.deliverAll()
    }
    lab.reaches = () => true
    lab.note('cleo starts an exchange with ada', { messages: true })
    lab.exchange(cleo!, ada!)
    expectFile('write', lab)
  })

  it('match the messages and events of a failure', () => {
    const lab = new Transcript('A failure: probes, an indirect probe, and a suspicion that is not refuted.', {
      rumorRepeats: 1,
    })
    const [, , cleo] = lab.cluster('ada', 'bob', 'cleo')
    lab.note('The nodes find each other')
    lab.run(20_000)
    lab.note('cleo freezes', { messages: true })
    cleo!.paused = true
    lab.run(8000)
    expectFile('failure', lab)
  })

  it('match the events of a partition', () => {
    const lab = new Transcript('A partition: both sides go on, and agree again when it is over.')
    const [ada, , cleo] = lab.cluster('ada', 'bob', 'cleo')
    lab.run(5000)
    lab.note('No message gets to cleo or from her. Both sides write')
    lab.reaches = (from, to) => (from === cleo) === (to === cleo)
    lab.set(ada!, 'leader', 'ada')
    lab.set(cleo!, 'leader', 'cleo')
    lab.run(20_000)
    lab.note('The partition is over')
    lab.reaches = () => true
    lab.run(10_000)
    expectFile('partition', lab)
  })

  it('match the events of a name conflict', () => {
    const lab = new Transcript(
      'A name conflict: two processes use the name "ada". The one that runs keeps it, and the new one stops.',
    )
    lab.cluster('ada', 'bob')
    lab.run(5000)
    lab.note('Another process starts as "ada", at another address')
    lab.add('ada', { seeds: ['bob'], address: { host: 'other-host', port: 7000 } })
    lab.run(30_000)
    expectFile('name-conflict', lab)
  })
})
