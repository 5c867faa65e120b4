// Whatever takes milliseconds takes a Duration, and whatever takes a Date takes an Instant or a ZonedDateTime.
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { failAfter, type PointInTime, sleep } from '../../../index.ts'
import { readHistory, recordHistory } from '../../../observe.ts'
import { readAreas } from '../../../scripts/docs/api-areas.ts'
import { textOf } from '../../../scripts/docs/source.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { openService } from '../../features/pages/support.ts'
import { desk } from '../../nursery/fixtures/desk.ts'
import { failureOf } from '../../support/failure-of.ts'
import { bells, book, inEntity, inWorkflow, meetings, plays, ring } from './fixtures/scripted.ts'
import { ALONE, IN_A_MESH, type Lasting, type Stage } from './support/time-takers.ts'

const HOUR = 3_600_000
/** The types with a point in time, which the tests at the end use. */
const POINTS = ['FieldValue', 'HistoryOptions.since', 'PageLogin.expires', 'ReceiveOptions.until']

/** The source of each public function, type and member, without comments. */
function declarations(): { name: string; text: string; isInput: boolean }[] {
  const entries = readAreas().flatMap((area) => area.entries)
  const isPublic = (node: unknown): boolean => entries.some(({ declared }) => declared.node === node)
  return entries.flatMap(({ name, kind, declared, members }) => {
    const own = members.filter(({ through }) => !through.some(({ node }) => isPublic(node)))
    return (members.length === 0 ? [declared] : own).map((one) => ({
      name: one === declared ? name : `${name}.${one.name}`,
      text: textOf(one.source, one.node)
        .replaceAll(/\/\*[^]*?\*\//g, '')
        .split(/ \{\n/)[0]!,
      isInput: kind === 'options',
    }))
  })
}

describe('the public types', () => {
  const all = declarations()

  test('have no argument or option that takes only a number of milliseconds, or only a Date', () => {
    const inputs = all.map(({ name, text, isInput }) => ({ name, text: isInput ? text : /\([^]*\)/.exec(text)?.[0] }))
    const narrow = inputs.filter(({ text = '' }) => /(\bms|Ms)(\??: number| = \d)|[:|] Date\b/.test(text))
    expect(narrow.map(({ name }) => name)).toEqual([])
  })

  test("compile without TypeScript's library for Temporal", () => {
    expect(all.filter(({ text }) => /(?<!')\bTemporal\./.test(text))).toEqual([])
  })

  test('take a time only where this file tries it', () => {
    const takers = all.filter(({ text }) => /[:|] (Milliseconds|PointInTime)\b/.test(text)).map(({ name }) => name)
    expect(new Set(takers)).toEqual(new Set([...Object.keys(IN_A_MESH), ...Object.keys(ALONE), ...POINTS]))
  })
})

/**
 * Tries a use with Durations that are not Node's own, as a polyfill's are not. They note every other access, so code that
 * checks one and then computes with it, stores it or sends it is found.
 */
async function expectTakesDurations(use: (lasting: Lasting) => unknown): Promise<void> {
  const accesses = new Set<PropertyKey>()
  const lasting: Lasting = (ms) => {
    const known = { [Symbol.toStringTag]: 'Temporal.Duration', years: 0, months: 0, weeks: 0, total: () => ms } as const
    return new Proxy(known, {
      get(_, key) {
        accesses.add(key)
        return Reflect.get(known, key)
      },
      ownKeys() {
        accesses.add('its keys')
        return []
      },
    })
  }
  await use(lasting)
  expect(accesses).toEqual(new Set([Symbol.toStringTag, 'years', 'months', 'weeks', 'total']))
  const refusal = await failureOf(Promise.try(use, () => Temporal.Duration.from('P1M')))
  expect((refusal as Error).message).toMatch(/cannot count the weeks, months or years of P1M.*give days or hours/)
}

describe('without a mesh', () => {
  test.each(Object.entries(ALONE))('%s takes a Duration of fixed length', (_, use) => expectTakesDurations(use))

  test.each([
    ['PT1.5S', 1_500],
    ['P2DT1H', 49 * HOUR],
    ['PT0.0000001S', 1],
  ])('%s lasts %i ms', async (text, ms) => {
    using clock = fakeClock()
    const late = failureOf(failAfter(Temporal.Duration.from(text), () => sleep(Infinity)))
    await clock.advance(Temporal.Duration.from(text))
    expect([clock.now(), await late]).toMatchObject([ms, { code: 'DEADLINE_EXCEEDED', ms }])
  })

  test.each([
    ['weeks', Temporal.Duration.from('P1W'), 'give days or hours'],
    ['years', Temporal.Duration.from('P1Y'), 'give days or hours'],
    ['a negative Duration', Temporal.Duration.from('-PT1S'), 'from 0 to 2147483647, got -1000'],
    ['a Duration above the limit', Temporal.Duration.from('P30D'), 'from 0 to 2147483647, got 2592000000'],
    ['an Instant', Temporal.Now.instant(), 'takes milliseconds'],
  ])('sleep refuses %s', async (_, given, message) => {
    expect(await failureOf(sleep(given as never))).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(message),
    })
  })
})

describe('in a mesh', () => {
  let stage: Stage
  beforeAll(async () => {
    const mesh = await openTestMesh({ mesh: 'times', profile: 'lan', gateway: true, history: true, logLevel: 'error' })
    const clerk = await mesh.startActor('clerk', { modules: [desk, bells, plays, meetings], groups: ['desks'] })
    stage = { mesh, portal: clerk.portal }
  })
  afterAll(() => stage.mesh[Symbol.asyncDispose]())

  test.each(Object.entries(IN_A_MESH))('%s takes a Duration of fixed length', (_, use) =>
    stage.mesh.act(() => expectTakesDurations((lasting) => use(lasting, stage))),
  )

  test('a function in delayMs may return a Duration', () =>
    stage.mesh.act(async () => {
      let attempts = 0
      const step = () => ++attempts > 1 || Promise.reject(new Error('once'))
      const delay = Temporal.Duration.from('PT0.01S')
      const total = vi.spyOn(delay, 'total')
      await inWorkflow((flow) => flow.step('flaky', step, { delayMs: () => delay }))
      expect(attempts).toBe(2)
      expect(total).toHaveReturnedWith(10)
    }))

  describe.each<[string, (ms: number) => PointInTime]>([
    ['an Instant', (ms) => Temporal.Instant.fromEpochMilliseconds(ms).add({ nanoseconds: 999_999 })],
    ['a ZonedDateTime', (ms) => Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO('Asia/Kathmandu')],
  ])('%s', (name, at) => {
    test('sets a timer', () =>
      stage.mesh.act(async () => {
        const due = Date.now() + HOUR
        const stored = await inEntity((self) => {
          self.setTimer('ring', at(due), ring)
          return self.timerDue('ring')
        })
        expect(stored).toEqual(new Date(due))
      }))

    test("ends a workflow's sleep, and its wait for a signal", () =>
      stage.mesh.act(async () => {
        const waits = await inWorkflow(async (flow) => {
          const start = flow.now()
          await flow.sleep('nap', at(start + 50))
          const slept = flow.now() - start
          const error = await flow.receive('never', { until: at(start + 100) }).catch((late: Error) => late.name)
          return [slept >= 50, flow.now() - start >= 100, error]
        })
        expect(waits).toEqual([true, true, 'DeadlineExceeded'])
      }))

    test('selects entities by a field of either type', () =>
      stage.mesh.act(async () => {
        await meetings.get('early').run(book, '2030-01-01T09:00+09:00[Asia/Tokyo]')
        await meetings.get('late').run(book, '2030-01-01T08:00+00:00[Europe/London]')
        const midnight = at(Date.UTC(2030, 0, 1))
        for (const field of ['at', 'date'] as const) {
          const found = async (condition: PointInTime | { gt?: PointInTime; in?: PointInTime[]; not?: PointInTime }) =>
            await Array.fromAsync(meetings.list({ where: { [field]: condition } }), ({ key }) => key)
          expect(await found(midnight)).toEqual(['early'])
          expect(await found({ in: [midnight] })).toEqual(['early'])
          expect(await found({ gt: midnight })).toEqual(['late'])
          expect(await found({ not: midnight })).toEqual(['late'])
        }
        expect(await meetings.count({ where: { date: { lte: midnight } } })).toBe(1)
      }))

    test('selects entries of the history', () =>
      stage.mesh.act(async () => {
        await recordHistory(name)
        const since = (ms: number) => Array.fromAsync(readHistory({ types: [name], since: at(ms) }))
        expect(await since(Date.now() - HOUR)).toMatchObject([{ what: name }])
        expect(await since(Date.now() + HOUR)).toEqual([])
      }))

    test("ends a page's login", async () => {
      const expires = Date.now() + HOUR
      const authenticate = () => ({ user: 'ada', can: ['call desk#*'], expires: at(expires) })
      await using service = await openService(stage.mesh, { authenticate })
      using page = await service.join('ada')
      expect(page.expires).toBe(expires)
    })
  })

  test('a query refuses a date that is no point in time', () =>
    stage.mesh.act(async () => {
      const where = { at: Temporal.PlainDate.from('2030-01-01') as never }
      expect(((await failureOf(meetings.count({ where }))) as Error).message).toContain('where.at must be')
    }))
})
