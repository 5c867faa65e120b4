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
    test('a host that restarts becomes the arbiter of programs without a port', async ({ skip }) => {
      using machines = meshHosts(3, skip)
      const [hub, one, two] = machines.hosts as [Host, Host, Host]
      const profile = 'loopback'
      await using first = await startClaimant(machines, hub, 'first', { profile }, { isElastic: true })
      await using shop = await startClaimant(machines, one, 'shop', { profile }, { isElastic: true, hasPort: false })
      await using mail = await startClaimant(machines, two, 'mail', { profile }, { isElastic: true, hasPort: false })
      const tokens = [await tryClaim(shop), await tryClaim(mail)]
      await first[Symbol.asyncDispose]()
      for (const program of [shop, mail]) program.type('watch')
      await Promise.any([shop, mail].map((program) => program.waitForLine(/^arbiter: (shop|mail)/, LIMIT)))
      await using _ = await startClaimant(machines, hub, 'first', { profile }, { isElastic: true })
      const follows = (program: Program): boolean => linesAfter(program, 'arbiter: ').at(-1) === 'first'
      await eventually('the host leads', () => follows(shop) && follows(mail), LIMIT)
      tokens.push(await tryClaim(shop), await tryClaim(mail))
      expect(tokens.filter((token) => token.startsWith('NO_ROUTE'))).toEqual([])
      expect(tokens).toEqual([...new Set(tokens)].toSorted())
    })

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
