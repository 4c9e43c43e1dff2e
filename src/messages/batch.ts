import { decode, type Encoded, type Envelope } from './envelope.js'

/** A batch ends with the first envelope that fills it to this size. */
export const batchBytes = 64 * 1024

/** Ends the text of a batch. JSON never contains this byte. */
const endOfText = '\0'

/**
 * A batch is one JSON array of envelopes, followed by their binary parts. It needs one write, one encryption and one `JSON.parse`,
 * however many messages it holds.
 */
export const batchOf = (envelopes: readonly Encoded[]): Buffer => {
  const json = Buffer.from(`[${envelopes.map(({ text }) => text).join()}]${endOfText}`)
  const binaries = envelopes.map(({ binary }) => binary).filter((binary) => binary !== undefined)
  return binaries.length === 0 ? json : Buffer.concat([json, ...binaries])
}

/** Divides any number of envelopes into batches, in order. */
export const batchesOf = (envelopes: readonly Encoded[]): Buffer[] => {
  const batches: Buffer[] = []
  let first = 0
  let size = 0
  envelopes.forEach(({ bytes }, i) => {
    size += bytes + ','.length
    if (size < batchBytes && i + 1 < envelopes.length) return
    batches.push(batchOf(envelopes.slice(first, i + 1)))
    first = i + 1
    size = 0
  })
  return batches
}

/** Throws if the bytes are no batch. */
export const envelopesIn = (batch: Buffer): Envelope[] => {
  const textBytes = batch.indexOf(endOfText.charCodeAt(0))
  const parsed = JSON.parse(batch.toString('utf8', 0, textBytes)) as readonly unknown[]
  let offset = textBytes + 1
  const nextBinary = (bytes: number): Buffer => {
    if (!(bytes >= 0 && offset + bytes <= batch.length)) throw new Error('a binary part is missing')
    offset += bytes
    return batch.subarray(offset - bytes, offset)
  }
  return parsed.map((envelope) => decode(envelope, nextBinary))
}
