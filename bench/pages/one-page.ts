// What one user's page takes to edit: the time for a burst of calls, and the bytes for a small change.
import type { Reading } from '../driver.ts'
import type { Site } from './site.ts'

const WARM_UP_BURSTS = 10
const MIN_BURSTS = 5
const TICKS = 20

/** The gateway's own process is the actor. The two take turns. */
export async function burstTimes(site: Site, turnMs: number): Promise<Reading> {
  await using page = await site.openEditor()
  const both = async (): Promise<[page: number, actor: number]> => [
    await page.call('burst'),
    await site.server.call('burst'),
  ]
  for (let left = WARM_UP_BURSTS; left > 0; left--) await both()
  const times: [number, number][] = []
  for (const end = performance.now() + turnMs; times.length < MIN_BURSTS || performance.now() < end;)
    times.push(await both())
  const meanOf = (side: 0 | 1): number => times.reduce((sum, pair) => sum + pair[side], 0) / times.length
  return { 'burst-page': meanOf(0), 'burst-actor': meanOf(1), 'burst-over': meanOf(0) / meanOf(1) }
}

/** The bytes on the page's socket include the replies to its calls. */
export async function tickBytes(site: Site): Promise<Reading> {
  await using page = await site.openEditor()
  const empty = await site.server.call('sentBytes')
  await page.call('watchLongList')
  const whole = await site.server.call('sentBytes')
  await page.call('tick', TICKS)
  return { 'view-bytes': whole - empty, 'tick-bytes': ((await site.server.call('sentBytes')) - whole) / TICKS }
}
