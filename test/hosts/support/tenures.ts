import { setTimeout as delay } from 'node:timers/promises'
import type { Claim, FencingToken } from '../../../index.ts'
import { monotonic } from './monotonic.ts'

/** Interval between a holder's reports. A shorter overlap can go unseen. */
const SAMPLE_MS = 20

/** The name under which `runOnArbiter` work is reported. */
export const ARBITER_WORK = 'runOnArbiter'

/** A holder's report that it held a name at a time of the machine's monotonic clock. */
export interface Held {
  readonly type: 'held'
  readonly name: string
  readonly holder: string
  /** The `order` of its fencing token. */
  readonly token: string
  readonly at: number
}

/** The time between the first and the last report of one holder under one token. */
export interface Tenure extends Pick<Held, 'name' | 'holder' | 'token'> {
  readonly from: number
  readonly until: number
}

/** Prints reports until the claim is lost, or for `ms`. The clock is read before the check, so a pause falsifies none. */
export async function reportClaim(claim: Claim, holder: string, ms = Infinity): Promise<void> {
  const end = monotonic() + ms
  for (let at = monotonic(); at < end && claim.held; at = monotonic()) {
    print({ type: 'held', name: claim.name, holder, token: claim.token.order, at })
    await delay(SAMPLE_MS)
  }
}

/** Prints reports until the work is cancelled, or for `ms`. Each waits for a timer, because a resumed root's cancel does too. */
export async function reportWork(
  office: { token: FencingToken; signal: AbortSignal },
  holder: string,
  name = ARBITER_WORK,
  ms = Infinity,
): Promise<void> {
  const end = monotonic() + ms
  for (let at = monotonic(); at < end; at = monotonic()) {
    await delay(SAMPLE_MS)
    if (office.signal.aborted) return
    print({ type: 'held', name, holder, token: office.token.order, at })
  }
}

function print(held: Held): void {
  console.log(JSON.stringify(held))
}

/** Returns the tenures, earliest first. */
export function tenuresOf(reports: readonly Held[]): Tenure[] {
  const groups = Map.groupBy(
    reports.toSorted((a, b) => a.at - b.at),
    ({ name, holder, token }) => `${name} ${holder} ${token}`,
  )
  return [...groups.values()].map((group) => {
    const { name, holder, token, at } = group[0]!
    return { name, holder, token, from: at, until: group.at(-1)!.at }
  })
}

/** Describes each tenure that overlaps the one before it, or whose token is not higher. */
export function brokenTenures(tenures: readonly Tenure[]): string[] {
  const broken: string[] = []
  const latest = new Map<string, Tenure>()
  for (const next of tenures) {
    const before = latest.get(next.name)
    if (before === undefined || next.until > before.until) latest.set(next.name, next)
    if (before === undefined) continue
    const both = Math.min(before.until, next.until) - next.from
    if (both >= 0)
      broken.push(`${before.holder} and ${next.holder} held ${next.name} for ${both.toFixed(0)} ms together`)
    if (next.token <= before.token)
      broken.push(`${next.holder} held ${next.name} with token ${next.token}, after ${before.token}`)
  }
  return broken
}
