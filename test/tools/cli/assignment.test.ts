import { parseAssignment } from '../../../src/tools/cli/command.js'

test.each(['1234567890123456789', '-9007199254740993', '12e45', '12e4567', '[1e999]'])(
  'parseAssignment keeps %s as a string',
  (text) => {
    expect(parseAssignment(`id=${text}`).value).toBe(text)
  },
)

test.each(['9007199254740991', '-0.5', '1e3', '{"bytes":1e20}', '{"":1e20}', '[1e20]'])(
  'parseAssignment parses %s as JSON',
  (text) => {
    expect(parseAssignment(`id=${text}`).value).toEqual(JSON.parse(text))
  },
)
