import { expect } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import type { Program } from '../../support/program.ts'
import { meshHosts, startClaimant } from './claimants.ts'
import type { Host } from './network.ts'

const LIMIT = 60_000

function linesAfter(program: Program, prefix: string): string[] {
  return program.stdout.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
}

/** Claims without waiting. Returns the token's order, or the error's code and message. */
export async function tryClaim(program: Program): Promise<string> {
  const { length } = linesAfter(program, 'tried: ')
  program.type('try')
  await eventually('the claim has an outcome', () => linesAfter(program, 'tried: ').length > length, LIMIT)
  return linesAfter(program, 'tried: ')[length]!
}

/** Restarts the host of two programs that cannot reach each other. It must lead again, and grant rising tokens. */
export async function restartHost(isLastRelease: boolean, skip: (why: string) => never): Promise<void> {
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
  await using _ = await startClaimant(machines, hub, 'first', { profile, isLastRelease }, { isElastic: true })
  const follows = (program: Program): boolean => linesAfter(program, 'arbiter: ').at(-1) === 'first'
  await eventually('the host leads', () => follows(shop) && follows(mail), LIMIT)
  tokens.push(await tryClaim(shop), await tryClaim(mail))
  expect(tokens.filter((token) => token.startsWith('NO_ROUTE'))).toEqual([])
  expect(tokens).toEqual([...new Set(tokens)].toSorted())
}
