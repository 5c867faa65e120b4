import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { drawScenario } from './support/draw.ts'
import { play, SCENARIO_MS, whyNoScenario } from './support/play.ts'

const SEED = fixedSeeds(1, 4)[0]!

expectNothingLeft(10_000)

test.skipIf(whyNoScenario() !== undefined)(
  `the laws find that 0.6.0 lacks routes, and that its joiners take claims: seed ${SEED} (needs root and nftables)`,
  { timeout: INSTALL_MS + deadline(SCENARIO_MS) },
  async () => {
    const { faults, report } = await play(drawScenario(SEED), '0.6.0')
    if (process.env['GREENROOM_SHOW_ROUTES'] === '1') console.log([report, ...faults].join('\n'))
    for (const fault of [/does not reach/, /held claim for \d+ ms together/])
      expect(faults).toContainEqual(expect.stringMatching(fault))
  },
)
