import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import type { Program } from '../support/program.ts'
import { meshHosts, startClaimant } from './support/claimants.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

expectNothingLeft()

const LIMIT = 60_000

function linesAfter(program: Program, prefix: string): string[] {
  return program.stdout.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
}

/** Claims without waiting. Returns the token's order, or the error's code and message. */
async function tryClaim(program: Program): Promise<string> {
  const { length } = linesAfter(program, 'tried: ')
  program.type('try')
  await eventually('the claim has an outcome', () => linesAfter(program, 'tried: ').length > length, LIMIT)
  return linesAfter(program, 'tried: ')[length]!
}

describe.skipIf(whyNoNetwork() !== undefined)(
  'the route to the arbiter (needs root)',
  { timeout: deadline(60_000) },
  () => {
    test('a claim without a route fails or warns, and names both ends', async ({ skip }) => {
      using machines = meshHosts(3, skip)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      const side = { profile: 'loopback' } as const
      const quorum = ['shop']
      await using _first = await startClaimant(machines, hub, 'first', side, { quorum })
      await using _shop = await startClaimant(machines, one, 'shop', side, { quorum, hasPort: false })
      await using mail = await startClaimant(machines, two, 'mail', side, { quorum, hasPort: false })
      mail.type('root')
      mail.type('child')
      expect(await tryClaim(mail)).toMatch(/^NO_ROUTE cannot claim 'lock'.*mail.*no route.*shop.*listen/)
      for (const warning of [/claim of 'lock' waits.*answer: .*mail.*shop/, /waits.*through the root.*mail.*shop/])
        await eventually(String(warning), () => mail.stderr.some((line) => warning.test(line)), 30_000)
    })
  },
)
