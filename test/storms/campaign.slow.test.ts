import { runCampaign } from './campaign/campaign.js'
import { describeFailure } from './campaign/describe.js'
import { drawStorm, runStorm } from './storm/index.js'

// A storm in which nodes fail takes minutes to shrink on a busy machine, so the limit is generous.
test('40 storms break no rule', async () => {
  const { runs, failed } = await runCampaign({ from: 1, seeds: 40, mostFailures: 1 })
  expect(failed.map(describeFailure).join('\n')).toBe('')
  expect(runs).toBe(40)
}, 900_000)

test.each([454, 770])('storm %i, whose clocks are years apart, converges without a restart', (seed) => {
  const storm = drawStorm(seed)
  expect(storm.family).toBe('far clocks')
  expect(runStorm(storm).violations).toEqual([])
})
