import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { toJson } from '../../../cli/kit/output/value.ts'
import { pack, unpack } from '../../../durable/store/format.ts'
import { valueText } from '../../../durable/workflow/format/value-text.ts'
import { topic, waitForActor } from '../../../index.ts'
import { showGiven } from '../../../node/input/read-options.ts'
import { copyValue, decode, encode } from '../../../rpc/codec/codec.ts'
import { runAndReplay, serve } from '../../durable/workflow/support.ts'
import { openService } from '../../features/pages/support.ts'
import { failureOf } from '../../support/failure-of.ts'
import { bookings, collect, day, days, echo, keep, refuse, rooms } from '../fixtures/bookings.ts'

const VALUES = [
  Temporal.Instant.from('2027-01-31T10:00:00.123456789Z'),
  Temporal.ZonedDateTime.from('2027-10-31T02:30+01:00[Europe/Berlin]'),
  // Its offset has seconds.
  Temporal.ZonedDateTime.from('1970-01-01T00:00[Africa/Monrovia]'),
  Temporal.PlainDate.from('2027-01-31[u-ca=hebrew]'),
  Temporal.PlainTime.from('23:59:59.999999999'),
  Temporal.PlainDateTime.from('-100000-01-31T10:00'),
  Temporal.PlainYearMonth.from('2027-01'),
  Temporal.PlainMonthDay.from('02-29'),
  Temporal.Duration.from({ months: -1, minutes: -90, milliseconds: -5_000 }),
]

/** Equality alone would pass for any two values, because they have no fields. */
function describeAll(values: unknown): unknown[] {
  return (values as (Record<string, unknown> & { toString(): string })[]).map((value) => [
    value.constructor,
    String(value),
    value['epochNanoseconds'],
    value['milliseconds'],
  ])
}

test('each type of Temporal arrives whole, in a tree, in a graph and from a store', () => {
  for (const values of [VALUES, [...VALUES, ...VALUES]]) {
    expect(describeAll(copyValue(values, 'value'))).toEqual(describeAll(values))
    expect(describeAll(unpack(pack(values, 'state')))).toEqual(describeAll(values))
  }
})

test('the stored form stays readable', () => {
  expect(Buffer.from(pack(day(), 'state'), 'latin1').toString('base64')).toMatchInlineSnapshot(
    `"1HgAk6DZRHRoaXMgdmFsdWUgaGFzIGEgVGVtcG9yYWwgdmFsdWUgaW4gaXQsIHdoaWNoIG5lZWRzIGEgbmV3ZXIgZ3JlZW5yb29t1EUA1HJAkaVlcnJvctRyQZOkbmFtZadtZXNzYWdlpXByb3BzslRlbXBvcmFsLlBsYWluRGF0Zb9uZWVkcyBhIG5ld2VyIGdyZWVucm9vbSBvciBOb2Rl1HJCkbFncmVlbnJvb21UZW1wb3JhbJGqMjAyNy0wMS0zMQ=="`,
  )
})

test("a polyfill's value arrives as Node's own", () => {
  class PlainDate {
    readonly #text = '2027-01-31'
    toString(): string {
      return this.#text
    }
  }
  Object.defineProperty(PlainDate.prototype, Symbol.toStringTag, { value: 'Temporal.PlainDate' })
  expect(describeAll(copyValue([new PlainDate()], 'value'))).toEqual(describeAll([day()]))
})

test("an instant stays when its zone's rules have changed, and an unknown zone leaves an error that can be passed on", () => {
  const bytes = Buffer.from(encode(Temporal.ZonedDateTime.from('2027-01-31T10:00+01:00[Europe/Berlin]'))).toString(
    'latin1',
  )
  const inZone = (zone: string) => decode(Buffer.from(bytes.replace('Europe/Berlin', zone), 'latin1'))
  expect(String(inZone('Europe/London'))).toBe('2027-01-31T09:00:00+00:00[Europe/London]')
  expect(copyValue(inZone('Europe/Narnia'), 'value')).toMatchObject({
    name: 'Temporal.ZonedDateTime',
    greenroomTemporal: ['2027-01-31T10:00:00+01:00[Europe/Narnia]'],
  })
})

test('the command and an operator see the text', () => {
  expect(showGiven(day())).toBe('Temporal.PlainDate 2027-01-31')
  const value = copyValue({ due: day() }, 'value')
  expect(toJson(value)).toEqual({ due: '2027-01-31' })
  for (const text of [inspect(value), valueText(value, { maxLength: 100 }).text])
    expect(text).toBe('{ due: Temporal.PlainDate 2027-01-31 }')
})

test('Temporal values travel in calls, streams, topics, errors, states and to pages', async () => {
  const { mesh, act } = await serve([bookings, rooms])
  const expected = describeAll(VALUES)
  await act(async () => {
    const portal = await waitForActor('a')
    expect(describeAll(await portal.run(echo, VALUES))).toEqual(expected)
    const [, item] = (await portal.run(collect, portal.run(days))) as [string, { day: unknown }]
    const { cause } = (await failureOf(portal.run(refuse))) as Error
    const { earliest } = (cause as { details: { earliest: unknown } }).details
    expect(describeAll([item.day, earliest])).toEqual(describeAll([day(), day()]))
    await rooms.get('1').run(keep, VALUES)
    expect(describeAll((await rooms.get('1').read()).value)).toEqual(expected)
    const messages = (await topic('dates').subscribe())[Symbol.asyncIterator]()
    await topic('dates').publish(VALUES)
    expect(describeAll((await messages.next()).value)).toEqual(expected)
    await messages.return?.()
  })
  await using site = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call room#*'] }) })
  using page = await site.join('ada')
  expect(describeAll((await page.entity<{ value: unknown }>('room', '1').read()).value)).toEqual(expected)
})

test("a step's Temporal values are real ones, also in a replay and beside a method", async () => {
  const results = await runAndReplay(async (flow) => {
    const plain = await flow.step('plain', () => VALUES)
    const { values } = await flow.step('model', () => ({ values: VALUES, save() {} }))
    return describeAll([...plain, ...values])
  })
  expect(results).toEqual([0, 1].map(() => describeAll([...VALUES, ...VALUES])))
})
