import { join } from 'node:path'
import { expect, test } from 'vitest'
import { groupMembers, run, topic, waitForActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseFixture } from '../../support/last-release.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ask, bookings, collect, day, days, echo, keep, listen, reminder, rooms, show } from '../fixtures/bookings.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const MESH = { name: 'new', mesh: 'mixed', profile: 'lan', logLevel: 'error' } as const
const TOO_OLD = { code: 'RELEASE_TOO_OLD', message: expect.stringMatching(/^old .*Temporal/) }

async function startOld(store: string) {
  const fixture = await lastReleaseFixture(new URL('../fixtures/bookings.ts', import.meta.url))
  const program = await startProgram(fixture, { args: [store], fromModules: true })
  await program.waitForLine('ready', 30_000)
  return program
}

test(
  'the last release is refused a Temporal value by its name, and its other calls go on',
  { timeout: INSTALL_MS },
  async () => {
    const main = async () => {
      await using program = await startOld('memory:')
      const old = await waitForActor('old')
      // This stream is open throughout, so it would show a closed lane.
      const messages = old.run(listen)[Symbol.asyncIterator]()
      await messages.next()

      for (const value of [day(), { day: day(), bytes: new Uint8Array(2_000_000) }])
        expect(await failureOf(old.run(echo, value))).toMatchObject(TOO_OLD)
      expect(await failureOf(old.run(collect, days()))).toMatchObject(TOO_OLD)
      expect(await old.run(ask, 'new', 'day')).toMatchObject(TOO_OLD)
      expect(await old.run(ask, 'new', 'days')).toMatchObject(TOO_OLD)
      await eventually('it serves the kind', () => groupMembers('entity:room').length === 1)
      expect(await failureOf(rooms.get('1').run(keep, day()))).toMatchObject(TOO_OLD)

      // An error must arrive, and it has passed the last release whole.
      const error = (await old.run(ask, 'new', 'refuse')) as { details: { earliest: Temporal.PlainDate } }
      expect(error).toMatchObject({ code: 'EARLY', details: { field: 'arrival' } })
      expect(day().equals(error.details.earliest)).toBe(true)

      expect(await failureOf(topic('bookings').publish({ day: day() }))).toMatchObject(TOO_OLD)
      await topic('bookings').publish('next')
      expect((await messages.next()).value).toBe('next')
      await messages.return?.()
      program.kill('SIGTERM')
      await program.waitForExit()
      await eventually('it may publish', () =>
        topic('bookings')
          .publish(day())
          .then(() => true),
      )
    }
    await run(main, { ...MESH, modules: [bookings] })
  },
)

test(
  'a replica of the last release refuses what is stored with a Temporal value, and leaves it whole',
  { timeout: INSTALL_MS },
  async () => {
    const store = `sqlite:${join(folder.path, 'rooms.db')}`
    const asReplica = { ...MESH, modules: [rooms, reminder], store }
    await run(async () => {
      await rooms.get('dated').run(keep, day())
      await rooms.get('plain').run(keep, 'text')
      await reminder.get('1').start()
      await eventually('it waits', async () => (await reminder.get('1').read()).status === 'waiting')
    }, asReplica)
    await run(async () => {
      await using program = await startOld(store)
      const [dated, plain] = await Promise.allSettled(['dated', 'plain'].map((key) => rooms.get(key).run(show)))
      expect(dated).toMatchObject({ reason: { cause: { cause: { message: expect.stringContaining('Temporal') } } } })
      expect(plain).toMatchObject({ value: 'text' })
      await reminder.get('1').signal('go')
      await eventually('it is stuck', async () => (await reminder.get('1').read()).status === 'stuck')
      program.kill('SIGTERM')
      await program.waitForExit()
    }, MESH)
    await run(async () => {
      expect(await rooms.get('dated').run(show)).toBe(String(day()))
      expect(await reminder.get('1').result()).toBe(String(day()))
    }, asReplica)
  },
)
