import { InvalidArgumentError } from 'commander'

/** Parses the value of a flag that counts something. */
export const positive = (text: string): number => {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number from 1 on.')
  return Number(text)
}
