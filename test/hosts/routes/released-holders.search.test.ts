import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { drawScenario } from './support/holders/draw.ts'
import { play } from './support/holders/play.ts'
import { SCENARIO_MS, whyNoScenario } from './support/play.ts'

expectNothingLeft(10_000)

// The seeds of the release tier. 0.7.0 ignores `replicas`.
test.skipIf(whyNoScenario() !== undefined).for([
  { seed: 9, known: [/^refuse a job.* neither warned/, /^refuse a newcomer.* undivided/, /^throw.* undivided/] },
  { seed: 10, known: [/^refuse a newcomer.* despite replicas/, /^mislead.* despite replicas/] },
  { seed: 11, known: [/^throw.* despite electors/, /^stop the holder/] },
])(
  'the laws find the second holders of 0.7.0: seed $seed (needs root and nftables)',
  { timeout: INSTALL_MS + deadline(SCENARIO_MS) },
  async ({ seed, known }) => {
    const { faults, report } = await play(drawScenario(seed), '0.7.0')
    if (process.env['GREENROOM_SHOW_ROUTES'] === '1') console.log([report, ...faults].join('\n'))
    for (const fault of known) expect(faults).toContainEqual(expect.stringMatching(fault))
  },
)
