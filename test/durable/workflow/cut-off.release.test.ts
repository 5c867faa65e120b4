import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { currentActor, currentSignal } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { links, refuse, SWITCHED } from '../fixtures/switched-store.ts'
import { declare, gate, serve } from './support.ts'

const options = { timeout: deadline(90_000) }
/** Longer than a replica that is cut off keeps its steps. */
const OUTAGE_MS = 25_000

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

async function untilMended(): Promise<void> {
  while (links.size > 0) await delay(100)
}

test('a step outlasts an outage that all replicas share', options, async () => {
  const { events, held, first, result } = await startLongStep('shared')
  for (const name of 'ab') links.set(name, { before: refuse })
  await delay(OUTAGE_MS)
  links.clear()
  expect(events).toEqual([`${first} begins`])
  held.open()
  expect([await result(), held.arrived]).toEqual([first, 1])
})
