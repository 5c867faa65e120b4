import { syncBuiltinESMExports } from 'node:module'
import v8 from 'node:v8'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { decode, encode } from '../../../rpc/codec/codec.ts'
import { ErrorValue } from '../../../rpc/codec/error-value.ts'
import { HeapAccount, HeapMeter, strangersBudget, valueBudget } from '../../../rpc/codec/heap-budget.ts'
import { skipValue } from '../../../rpc/codec/skip-value.ts'
import { transferable } from '../../../rpc/codec/transferable.ts'
import { decodeCallFrame } from '../../../rpc/wire/call-frame.ts'
import { CALL } from '../../../rpc/wire/protocol.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { emptyMaps, holes, TOO_LARGE } from '../fixtures/heap-cap.ts'
import { echo, hang, stage } from '../fixtures/stage.ts'

const MIB = 1024 * 1024
const many = (length: number, make: (i: number) => unknown): unknown[] => Array.from({ length }, (_, i) => make(i))
const bytesOf = (value: unknown): Buffer => Buffer.from(encode(transferable(value, 'value')))

const KINDS: [string, unknown][] = [
  ['maps', emptyMaps(10_000)],
  ['sets', many(10_000, () => new Set())],
  ['arrays', many(30_000, () => [])],
  ['objects', many(50_000, () => ({}))],
  ['buffers', many(10_000, () => Buffer.alloc(0))],
  ['typed arrays', many(10_000, () => new Int8Array(0))],
  ['dates', many(20_000, () => new Date(0))],
  ['regular expressions', many(2_000, () => /a/)],
  ['errors', many(1_100, () => new Error())],
  ['objects with an integer key', many(200, () => ({ 1_000: 0 }))],
  ['key sets', many(5_000, (i) => ({ [`key${i}`]: 0 }))],
  ['holes', holes()],
  ['text', 'é'.repeat(MIB / 2)],
]

test.each(KINDS)('decoding %s stops at the limit, and skipping them finds their end', (_, value) => {
  const bytes = bytesOf(value)
  expect(() => decode(bytes, false, new HeapMeter(MIB))).toThrow(expect.objectContaining(TOO_LARGE))
  expect(skipValue(Buffer.concat([bytes, Buffer.of(1)]), 0)).toBe(bytes.length)
  expect(() => skipValue(bytes.subarray(0, -1), 0)).toThrow(RangeError)
})

test('bytes take almost none of the heap', () => {
  expect(decode(bytesOf(new Uint8Array(MIB)), false, new HeapMeter(1_024))).toHaveLength(MIB)
})

test("an error's properties cannot be a buffer, which has a key for each byte", () => {
  const error = { classes: [], name: 'Error', message: '', props: Buffer.alloc(8) }
  expect(() => decode(encode(new ErrorValue({ error })))).toThrow(ProtocolError)
})

test('the arguments of a refused call are not decoded, and its other fields are', () => {
  const frame = Buffer.from(encode([CALL, 7, 'shop#restock', [/a/], 500, 'stream']))
  // Decoding this pattern would throw.
  frame[frame.indexOf('\xa1a', 0, 'latin1') + 1] = '('.charCodeAt(0)
  const refusal = new Error('refused')
  const refuse = (): never => {
    throw refusal
  }
  expect(decodeCallFrame(frame, refuse)).toMatchObject({
    fields: [CALL, 7, 'shop#restock', null, 500, 'stream'],
    refusal,
  })
  expect(() => decodeCallFrame(frame, () => new HeapMeter())).toThrow(ProtocolError)
})

test("a spent budget lets members' values pass while the heap has room, but not strangers'", () => {
  const bytes = bytesOf(emptyMaps(10_000))
  const account = new HeapAccount(valueBudget)
  account.hold(valueBudget.free)
  onTestFinished(() => account.close())
  expect(decode(bytes, false, valueBudget.meter())).toHaveLength(10_000)
  for (const meter of [strangersBudget.meter(), valueBudget.meter(MIB)])
    expect(() => decode(bytes, false, meter)).toThrow(expect.objectContaining(TOO_LARGE))
})

describe('the calls of an actor that has 1 MiB left', () => {
  let mesh: InProcessMesh
  let taken: number
  beforeAll(async () => {
    mesh = await meshInProcess([stage])
    taken = valueBudget.free - MIB
    valueBudget.hold(taken)
    vi.spyOn(v8, 'getHeapStatistics').mockReturnValue({ ...v8.getHeapStatistics(), used_heap_size: Infinity })
    syncBuiltinESMExports()
  })
  afterAll(async () => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
    valueBudget.hold(-taken)
    await mesh[Symbol.asyncDispose]()
  })

  test('share that heap, and give it back when they end', async () => {
    const portal = mesh.actors[0]!.portalTo(mesh.actors[1]!)
    const value = emptyMaps(3_000)
    const stop = new AbortController()
    const first = failureOf(
      portal.with({ signal: stop.signal }).call(`${stage.namespace}#${hang.name}`, 'first', value),
    )
    await eventually('the first call holds its value', () => valueBudget.free < MIB / 2)
    for (const tooLarge of [value, emptyMaps(200_000)])
      expect(await failureOf(portal.run(echo<unknown>, tooLarge))).toMatchObject({ cause: TOO_LARGE })
    expect(await portal.run(echo<number>, 1)).toBe(1)
    stop.abort()
    await first
    expect(await portal.run(echo<unknown>, value)).toEqual(value)
    await eventually('all is given back', () => valueBudget.free === MIB)
  })
})
