// What must hold between all pairs of actors once a change of the network has settled.
import { setTimeout as delay } from 'node:timers/promises'
import { deadline } from '../../../support/headroom.ts'
import type { Outcome } from '../fixtures/member.ts'
import { haveRoute, type Site } from './layout.ts'
import type { World } from './world.ts'

/** The time in which calls must go around a broken link, on an idle machine. */
const SETTLE_MS = 30_000
/** The time in which a call or a flush must end, with or without a route. */
const OUTCOME_MS = 15_000
const RETRY_MS = 500
/** All hosts share one machine, which the handshakes of all pairs at once would stall. */
const CHECKS_AT_ONCE = 4

/** Returns what is wrong, or nothing. */
type Check = () => Promise<string[]>

let edition = 0

/** Repeats each check until it holds, and returns the faults of those that do not hold in time. */
export async function checkPairs(world: World, note: (text: string) => void): Promise<string[]> {
  const actors = world.layout.sites.flatMap((site) => actorsOf(site).map((name) => ({ site, name })))
  const stages: Record<string, Check[]> = {
    'all are listed': actors.map(
      ({ name }) =>
        async () =>
          await checkList(world, name),
    ),
    'all pairs call and stream': actors.flatMap(({ site, name }) =>
      world.layout.sites.filter((other) => other !== site).map((other) => checkCalls(world, site, name, other)),
    ),
    'all hear the topic': actors.map(
      ({ site, name }) =>
        async () =>
          await checkTopic(world, site, name),
    ),
  }
  for (const [title, checks] of Object.entries(stages)) {
    const faults = await untilAllHold(checks, note)
    if (faults.length > 0) return faults
    note(title)
  }
  return []
}

async function untilAllHold(checks: readonly Check[], note: (text: string) => void): Promise<string[]> {
  const end = performance.now() + deadline(SETTLE_MS)
  for (let open = checks, attempt = 1; ; attempt++) {
    const isLast = performance.now() > end
    const results = await runAll(open)
    const faults = results.flat()
    if (faults.length === 0 || isLast) return faults
    if (attempt === 1) note(`${faults.length} checks fail at first, such as: ${faults[0]}`)
    open = open.filter((_, index) => results[index]!.length > 0)
    await delay(RETRY_MS)
  }
}

async function runAll(checks: readonly Check[]): Promise<string[][]> {
  const results: string[][] = []
  const waiting = checks.entries()
  const work = async (): Promise<void> => {
    for (const [index, check] of waiting) results[index] = await check()
  }
  await Promise.all(Array.from({ length: CHECKS_AT_ONCE }, work))
  return results
}

/** The actors of a site that run the fixture. */
function actorsOf({ name }: Site): string[] {
  return [name, `${name}-child`]
}

function membersOf(site: Site): string[] {
  return site.hasUp ? [...actorsOf(site), `${site.name}-up`] : actorsOf(site)
}

async function checkList(world: World, actor: string): Promise<string[]> {
  const listed = (await world.ask(actor, 'names')).join(' ')
  return listed === world.layout.sites.flatMap(membersOf).toSorted().join(' ') ? [] : [`${actor} lists ${listed}`]
}

/** A pair without a route may still get an answer, over a connection that hole punching has made. */
function checkCalls(world: World, site: Site, actor: string, other: Site): Check {
  const check = async (target: string): Promise<string[]> => {
    const { error } = await world.ask(
      actor,
      'reach',
      target,
      target.endsWith('-up') ? 'ping' : 'use',
      deadline(OUTCOME_MS),
    )
    if (error === undefined) return []
    if (haveRoute(world.layout, site, other))
      return [`${actor} does not reach ${target}: ${error.message} [${error.cause}]`]
    return namesBoth(error, site, other)
      ? []
      : [`${actor} is not told of its lack of a route to ${target}: ${error.message}`]
  }
  return async () => (await Array.fromAsync(membersOf(other), check)).flat()
}

async function checkTopic(world: World, site: Site, publisher: string): Promise<string[]> {
  const sent = ++edition
  const { error } = await world.ask(publisher, 'publish', sent, deadline(OUTCOME_MS))
  const hasMissed = async (actor: string): Promise<boolean> =>
    ((await world.ask(actor, 'heard'))[publisher] ?? 0) < sent
  const faults: string[] = []
  const withoutRoute = world.layout.sites.filter((other) => !haveRoute(world.layout, site, other))
  const isExplained = withoutRoute.some((other) => error?.code === 'NOT_DELIVERED' && namesBoth(error, site, other))
  if (error !== undefined && !isExplained) faults.push(`the flush of ${publisher} fails: ${error.message}`)
  for (const other of world.layout.sites)
    for (const subscriber of actorsOf(other)) {
      if (isExplained && withoutRoute.includes(other)) continue
      if (await hasMissed(subscriber)) faults.push(`${subscriber} does not hear ${publisher}`)
    }
  return faults
}

function namesBoth({ code, message }: NonNullable<Outcome['error']>, a: Site, b: Site): boolean {
  return code !== 'DEADLINE_EXCEEDED' && message.includes(a.name) && message.includes(b.name)
}
