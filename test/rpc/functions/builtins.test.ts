import { afterAll, beforeAll, describe, expect, expectTypeOf, test } from 'vitest'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { InvalidArgument, NotExposed, RemoteActorError } from '../../../node/errors/errors.ts'
import * as option from '../../../node/input/option-types.ts'
import { INVOKE, INVOKE_STREAM } from '../../../rpc/builtins.ts'
import { Builtins, MAX_BUILTIN_CALLS } from '../../../rpc/functions/builtins.ts'
import {
  type ArgumentsOf,
  ask,
  defineBuiltin,
  isTrue,
  orElse,
  returns,
  serve,
  serveWith,
} from '../../../rpc/functions/define-builtin.ts'
import { BUILTIN_NAMESPACE, expose, type FunctionKind } from '../../../rpc/functions/exposed.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess, newTree } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import { add, gate, resetStage, stage } from '../fixtures/stage.ts'

const WAIT = defineBuiltin({ name: 'wait', needs: 'see', args: [] })
const GREET = defineBuiltin({
  name: 'greet',
  needs: 'see',
  args: [
    ['word', option.string()],
    ['times?', orElse(option.integer(1, 9), 1)],
    ['isLoud?', isTrue],
  ],
  result: returns<unknown[]>(),
})
const greet = (...call: [context: string, ...unknown[]]): unknown[] => call

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor
/** Who called what by hand, as the built-in functions of b heard it. */
const acts: unknown[] = []

beforeAll(async () => {
  const invoke =
    <Result>(kind: FunctionKind) =>
    ({ rpc }: InProcessActor, peer: string, functionId: string, as: unknown, ...args: unknown[]): Result => {
      acts.push([peer, functionId, as])
      return rpc.perform(peer, functionId, kind, args) as Result
    }
  const served = [
    serve(INVOKE, invoke('value')),
    serve(INVOKE_STREAM, invoke<AsyncIterable<unknown>>('stream')),
    serve(WAIT, async () => await gate.promise),
  ]
  const started = Promise.withResolvers<InProcessActor>()
  const tree = newTree()
  const serving = { ...tree, builtins: Builtins.serving(served, started.promise) }
  mesh = await meshInProcess([stage], 2, [tree, serving])
  ;[a, b] = mesh.actors as [InProcessActor, InProcessActor]
  started.resolve(b)
})
afterAll(async () => {
  resetStage()
  await mesh[Symbol.asyncDispose]()
})

describe('built-in functions', () => {
  test('ping returns milliseconds, needs no module, and is not counted as a function call', async () => {
    const before = await a.portalTo(b).stats()
    const ms = await within('the ping', a.portalTo(b).ping())
    expect(ms).toBeGreaterThan(0)
    expect(ms).toBeLessThan(deadline(500))
    const { served, functions } = await a.portalTo(b).stats()
    expect(served.started).toBe(before.served.started)
    expect(functions.map(({ id }) => id).filter((id) => id.startsWith(BUILTIN_NAMESPACE))).toEqual([])
  })

  test('are not listed by describe(), and their namespace is reserved', async () => {
    const listed = await a.portalTo(b).describe()
    expect(listed.filter(({ id }) => id.startsWith(`${BUILTIN_NAMESPACE}#`))).toEqual([])
    expect(() => expose(import.meta, { nothing: () => {} }, BUILTIN_NAMESPACE)).toThrow(InvalidArgument)
  })

  test('unknown names and wrong call kinds in their namespace are refused', async () => {
    const portal = a.portalTo(b)
    for (const name of ['nothing', 'constructor', '__proto__', 'toString'])
      expect(await failureOf(portal.call(`${BUILTIN_NAMESPACE}#${name}`))).toMatchObject({
        cause: { code: 'NOT_EXPOSED' },
      })
    expect(await failureOf(portal.stream(`${BUILTIN_NAMESPACE}#ping`).next())).toMatchObject({
      cause: { code: 'INVALID_ARGUMENT' },
    })
  })

  test('calls above MAX_BUILTIN_CALLS are refused for that peer only', async () => {
    const portal = a.portalTo(b)
    const asked = Array.from({ length: MAX_BUILTIN_CALLS + 3 }, async () => await ask(portal, WAIT))
    const settling = Promise.allSettled(asked)
    // Calls start in order, over several turns. None may end before the last one is refused.
    await failureOf(asked.at(-1)!)
    gate.resolve()
    const outcomes = await settling
    const refused = outcomes.filter(({ status }) => status === 'rejected')
    expect(refused).toHaveLength(3)
    expect(refused[0]).toMatchObject({ reason: { cause: { limit: 'MAX_BUILTIN_CALLS' } } })
    expect(await ask(portal, WAIT)).toBeUndefined()
  })

  test('a call that arrives during the boot is answered afterwards', async () => {
    const booted = Promise.withResolvers<string>()
    const builtins = Builtins.serving([serve(GREET, greet)], booted.promise)
    const asked = builtins.find(GREET.id, 'walter')!.call('hello') as Promise<unknown>
    booted.resolve('donny')
    expect(await asked).toEqual(['donny', 'walter', 'hello', 1, false])
  })

  test('two features cannot serve one name', () => {
    const twice = [serve(GREET, greet), serve(GREET, greet)]
    expect(() => Builtins.serving(twice, Promise.resolve(''))).toThrow('greet is served twice')
  })
})

describe('a declaration', () => {
  const run = (...args: unknown[]): unknown => serve(GREET, greet).run('donny', 'walter', args)

  test('fills in missing arguments, and drops those that a later release adds', () => {
    expect(run('hi', undefined, null)).toEqual(['donny', 'walter', 'hi', 1, false])
    expect(run('hi', 2, true, 'more')).toEqual(['donny', 'walter', 'hi', 2, true])
  })

  test('refuses a malformed argument by its name', () => {
    expect(() => run()).toThrow('word must be a string')
    expect(() => run('hi', null)).toThrow('times must be a number')
  })

  test('lets a feature that is off refuse before the arguments are checked', async () => {
    const off = (): string => {
      throw new Error('the feature is off')
    }
    await expect(serveWith(off, GREET, greet).run('donny', 'walter', [])).rejects.toThrow('the feature is off')
  })

  test('types its calls', async () => {
    const portal = { call: async (...sent: unknown[]) => sent }
    expect(await ask(portal, GREET, 'hi', undefined, true)).toEqual(['greenroom#greet', 'hi', undefined, true])
    expectTypeOf<ArgumentsOf<typeof GREET>>().toEqualTypeOf<[string, (number | undefined)?, (boolean | undefined)?]>()
    expectTypeOf(ask(portal, GREET, 'hi')).toEqualTypeOf<Promise<unknown[]>>()
  })
})

describe('invoking a function by name', () => {
  test('returns its value, counts the call, and records the caller', async () => {
    acts.length = 0
    const before = (await a.portalTo(b).stats()).functions.find(({ id }) => id === 'stage#add')?.succeeded ?? 0
    expect(await a.portalTo(b).invoke('stage#add', [2, 3])).toEqual({ kind: 'value', value: 5 })
    expect(acts).toEqual([[a.id, 'stage#add', 'a']])
    const after = (await a.portalTo(b).stats()).functions.find(({ id }) => id === 'stage#add')
    expect(after?.succeeded).toBe(before + 1)
    expect(await a.portalTo(b).run(add, 2, 3)).toBe(5)
  })

  test('gives the items of a stream as they come, and leaving it ends the producer', async () => {
    const outcome = await a.portalTo(b).invoke('stage#count', [1_000_000])
    if (outcome.kind !== 'stream') throw new Error('count is a stream')
    const items: unknown[] = []
    for await (const item of outcome.items) {
      items.push(item)
      if (items.length === 3) break
    }
    expect(items).toEqual([0, 1, 2])
    await eventually('the call of count has ended', async () => {
      const { functions } = await a.portalTo(b).stats()
      return functions.find(({ id }) => id === 'stage#count')?.cancelled === 1
    })
  })

  test('passes a cancel to the function', async () => {
    const scope = new CancelScope(currentScope())
    const hanging = scope.run(async () => await a.portalTo(b).invoke('stage#hang'))
    await eventually('hang runs', () =>
      b.rpc.activeCalls().served.some(({ functionId }) => functionId === 'stage#hang'),
    )
    scope.cancel('enough')
    expect(await failureOf(hanging)).toMatchObject({ code: 'CANCELLED' })
    expect(b.rpc.activeCalls().served.filter(({ functionId }) => functionId === 'stage#hang')).toEqual([])
  })

  test('reports an error like any other call', async () => {
    const failure = await failureOf(a.portalTo(b).invoke('stage#raise', ['range']))
    expect(failure).toBeInstanceOf(RemoteActorError)
    expect(failure).toMatchObject({ cause: new RangeError('boom') })
  })

  test('lists the known functions for an unknown name, and calls nothing', async () => {
    acts.length = 0
    const failure = await failureOf(a.portalTo(b).invoke('stage#ad'))
    expect(failure).toBeInstanceOf(NotExposed)
    expect(String(failure)).toContain('b does not expose stage#ad: it exposes stage#')
    expect(String(failure)).toContain('(a stream)')
    expect(acts).toEqual([])
    expect(await failureOf(a.portalTo(b).invoke('no name'))).toBeInstanceOf(InvalidArgument)
    expect(await failureOf(a.portalTo(b).invoke('stage#add', 5 as never))).toBeInstanceOf(InvalidArgument)
  })

  test('cannot reach what the actor does not serve, whatever the process has exposed', async () => {
    const sent = a.portalTo(b).call('greenroom#call', 'backstage#secret', 'a')
    expect(await failureOf(sent)).toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
  })
})
