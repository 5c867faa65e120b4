import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { currentActor, currentSignal } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { fillDisk, links, refuse, SWITCHED, untilMended } from '../fixtures/switched-store.ts'
import { declare, gate, serve } from './support.ts'

const options = { timeout: deadline(90_000) }
/** Longer than a replica that is cut off keeps its runs, and than a stream waits for the store. */
const OUTAGE_MS = 40_000

afterEach(() => links.clear())

async function startLongStep(key: string) {
  const events: string[] = []
  const held = gate()
  const long = declare('long', (flow) =>
    flow.step('work', async () => {
      const { name } = currentActor()
      events.push(`${name} begins`)
      currentSignal().addEventListener('abort', () => events.push(`${name} aborts`))
      await held.pass()
      return name
    }),
  )
  const { act } = await serve([long], { count: 2, store: SWITCHED })
  await act(() => long.get(key).start())
  await held.untilArrived()
  return { events, held, first: events[0]![0]!, result: () => act(() => long.get(key).result()) }
}

test.each([
  ['refuses', refuse],
  ['is silent', untilMended],
])('a replica whose store %s aborts its step before another begins it', options, async (how, before) => {
  const { events, held, first, result } = await startLongStep(how)
  const other = first === 'a' ? 'b' : 'a'
  links.set(first, { before })
  await eventually('the other replica has the run', () => held.arrived === 2, 60_000)
  expect(events).toEqual([`${first} begins`, `${first} aborts`, `${other} begins`])
  links.clear()
  held.open()
  expect(await result()).toBe(other)
})

test.each([
  ['refuses', refuse],
  ['is full', fillDisk],
])('a step and result() outlast a store that %s for all replicas', options, async (how, before) => {
  const { events, held, first, result } = await startLongStep(`shared ${how}`)
  for (const name of 'ab') links.set(name, { before })
  const awaited = result()
  await delay(OUTAGE_MS)
  links.clear()
  expect(events).toEqual([`${first} begins`])
  held.open()
  expect([await awaited, held.arrived]).toEqual([first, 1])
})
