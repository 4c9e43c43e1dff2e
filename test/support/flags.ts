import { InvalidArgumentError } from 'commander'

/** Parses a command-line flag's value as a positive integer. */
export const positive = (text: string): number => {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a positive integer.')
  return Number(text)
}
