import { join } from 'node:path'
import { expect, test } from 'vitest'
import { currentActor, entity, joinMesh, type Self } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { mesh } from '../../cli/support/shown.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { encoded, failing, seed } from './support.ts'

const folder = useRuntimeDir()

type Ticket = Self<{ isPayable: boolean }>

const charges: { callId: string; attempt: number }[] = []
const provider = Promise.withResolvers<void>()

function book(self: Ticket): void {
  self.setTimer('pay', 0, charge)
}
function charge({ callId, attempt, state }: Ticket): void {
  charges.push({ callId, attempt })
  if (!state.isPayable) throw new Error('declined\u001B[2J')
}
async function hang(): Promise<void> {
  await provider.promise
}
function report(): void {}

const tickets = entity(
  import.meta,
  'ticket',
  { book, charge, hang, report },
  {
    initial: () => ({ isPayable: false }),
    retries: { charge: { attempts: 1 } },
    schedules: { report: { cron: '0 3 29 2 *', timeZone: 'Europe/Berlin', key: 'all' } },
  },
)

test('describe, doctor and metrics show parked, failing and overdue work, and the cure works', async () => {
  const store = `sqlite:${join(folder.path, 'tickets.db')}`
  const entities = async (...args: string[]) => await greenroom('entities', ...args, '--store', store)
  const slow = { path: 'ticket/slow', due: Date.now() - 120_000, attempts: 1, body: encoded(['hang', []]) }
  await seed(store, [failing('', slow), failing('', { ...slow, name: 'send:1', due: slow.due + 1, attempts: 0 })])
  await using _ = await joinMesh({
    mesh: 'shown',
    name: 'opera',
    store,
    modules: [tickets],
    metrics: ':0',
    logLevel: 'silent',
  })
  using _answer = { [Symbol.dispose]: provider.resolve }
  await tickets.get('17').run(book)
  await eventually('it is parked', async () => (await readVitals()).entities?.[0]?.parkedTimers === 1)

  await eventually('a key is held', async () => (await readVitals()).entities?.[0]?.heldKeys?.length === 1)

  const described = (await greenroom('describe', 'opera', ...mesh)).stdout
  expect(described).toMatch(/0 done, 1 running, 1 due \(for up to 2 min \d+ s\), 1 failing, 1 parked; 1 failed attempt/)
  expect(described).toContain(String.raw`timer 'pay' of '17', parked after 1 attempt of charge: Error: declined\x1b[2J`)
  expect(described).toMatch(/hang has held the key 'slow' for [\d.]+ s/)
  expect(described).toContain("schedule 'report' of 'all': 0 3 29 2 * in Europe/Berlin, next 20")
  const doctor = (await greenroom('doctor', ...mesh)).stdout
  expect(doctor).toMatch(/problem +timers: 'ticket' has 1 parked .*\n.*entities retry ticket --all.*--store/i)
  expect(doctor).toMatch(/warning +timers: 'ticket' has 1 failing .* of hang/i)
  expect(doctor).toMatch(/warning +timers: .* at opera .* overdue by up to 2 min.*hang has held the key 'slow'/i)
  const metrics = await (await fetch(currentActor().metricsUrl!)).text()
  for (const name of ['parked', 'running', 'waiting', 'failed_total'])
    expect(metrics).toMatch(new RegExp(`^greenroom_entity_timers_${name}{.*} 1$`, 'm'))
  expect(metrics).toMatch(/^greenroom_entity_timers_delay{.*} 1\d\d\b/m)

  await entities('set', 'ticket', '17', '{"isPayable":true}')
  expect((await entities('retry', 'ticket', '--all')).stdout).toBe('made 1 timer or send due now; left 1 running')
  provider.resolve()
  await eventually('all have run', async () => (await readVitals()).entities?.[0]?.timersFired === 3)
  expect(charges.at(-1)).toEqual({ callId: charges[0]!.callId, attempt: 1 })
})
