import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ActorDied, joinMesh, nurseryReports, openNursery, RemoteActorError, sleep } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import {
  careless,
  forget,
  holdOn,
  holdOnBelow,
  name,
  releaseInto,
  throwLater,
  throwTwice,
  wait,
} from '../../nursery/fixtures/careless.ts'
import { QUIET } from '../../support/quiet.ts'
import { cleanUpSecond, patient } from './fixtures/patient.ts'
import { openPatientNursery } from '../../nursery/support/patient-nursery.ts'

/** The rules of docs/reference/lifetimes.md for what nobody catches. */
expectNothingLeft()

const modules = [careless]
let folder: string
let file: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'greenroom-uncaught-'))
  file = join(folder, 'log')
})
afterEach(() => rmSync(folder, { recursive: true }))
const written = (): string[] => {
  try {
    return readFileSync(file, 'utf8').trim().split('\n')
  } catch {
    return []
  }
}

describe.each(['process', 'warm', 'thread'] as const)('an uncaught error in an actor started by %s', (startMethod) => {
  test('cancels the actor first: the finally blocks of its calls run, then what it registered with onExit', async () => {
    await using _mesh = await joinMesh({ name: 'root', startMethod })
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const portal = await nursery.startActor('actor', { modules })
        await portal.run(releaseInto, file)
        nursery.start(async () => await portal.run(holdOn, file, 'cancel'))
        await portal.run(throwLater, 'error')
        await sleep(600_000)
      }),
    )
    expect(error).toBeInstanceOf(ActorDied)
    expect((error as ActorDied).cause).toBeInstanceOf(TypeError)
    expect(written()).toEqual(['finally of actor', 'onExit of actor'])
    expect(nurseryReports(error)[0]?.children[0]).toMatchObject({ name: 'actor', outcome: 'failed', steps: [] })
  })
})

test.each(['call', 'block'] as const)(
  'an unawaited %s that fails ends its actor, with the origin of the error',
  async (what) => {
    await using _mesh = await joinMesh({ name: 'root', modules })
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const portal = await nursery.startActor('actor', { modules })
        await portal.run(forget, what, 'root')
        await sleep(600_000)
      }),
    )
    expect(error).toBeInstanceOf(ActorDied)
    const { cause } = error as ActorDied
    const origin = cause instanceof RemoteActorError ? cause.origin.name : 'actor'
    expect(origin).toBe(what === 'call' ? 'root' : 'actor')
    expect(cause instanceof RemoteActorError ? cause.cause : cause).toEqual(new RangeError('nobody awaits this'))
  },
)

test('the child of a crashed actor stops gracefully', async () => {
  await using _mesh = await joinMesh({ name: 'root' })
  const error = await failureOf(
    openPatientNursery(async (nursery) => {
      const portal = await nursery.startActor('above', { modules })
      nursery.start(async () => await portal.run(holdOnBelow, file))
      await eventually('the actor below is up', () => written().includes('below is up'), 10_000)
      await portal.run(throwLater, 'error')
      await sleep(600_000)
    }),
  )
  expect(error).toBeInstanceOf(ActorDied)
  expect(written()).toEqual(['below is up', 'finally of below'])
})

test('calls to a crashed actor get ActorDied, or the outcome of their cancelled task', async () => {
  await using _mesh = await joinMesh({ name: 'root', logLevel: 'error' })
  await openPatientNursery(
    async (nursery) => {
      const portal = await nursery.startActor('actor', { modules, restart: 'temporary' })
      const calls = (['cancel', 'value', 'error'] as const).map(
        async (answer) => await portal.run(holdOn, file, answer),
      )
      const settled = Promise.allSettled(calls)
      await portal.run(throwLater, 'error')
      const [cut, value, raised] = await settled
      expect(cut).toMatchObject({ status: 'rejected', reason: { code: 'ACTOR_DIED' } })
      const { reason: death } = cut as PromiseRejectedResult
      expect((death as ActorDied).message).toContain('nobody catches this (uncaught)')
      expect(value).toEqual({ status: 'fulfilled', value: 'in spite of all' })
      const { reason } = raised as PromiseRejectedResult
      expect(reason).toBeInstanceOf(RemoteActorError)
      expect(reason).toMatchObject({ cause: { message: 'raised in answer' } })
    },
    { strategy: 'one-for-one' },
  )
})

test('the siblings of a crashed actor are cancelled before its clean-up ends', async () => {
  await using _mesh = await joinMesh({ name: 'root' })
  await failureOf(
    openNursery(
      async (nursery) => {
        const portal = await nursery.startActor('actor', { modules: [careless, patient] })
        nursery.start(async () => {
          try {
            await sleep(600_000)
          } finally {
            appendFileSync(file, 'finally of sibling\n')
          }
        })
        // If the sibling's cancel waited for this clean-up, the actor would be killed before it wrote its line.
        nursery.start(async () => await portal.run(cleanUpSecond, file))
        await portal.run(throwLater, 'error')
        await sleep(600_000)
      },
      { graceMs: deadline(5_000) },
    ),
  )
  expect(written()).toEqual(['finally of sibling', 'finally of actor'])
})

test('the main task of a one-shot that crashes counts once', async () => {
  await using _mesh = await joinMesh({ name: 'root' })
  const error = await failureOf(
    openPatientNursery(async (nursery) => {
      const portal = await nursery.runInActor('one-shot', wait)
      await portal.call('careless#throwLater', 'error')
      await portal.result()
    }),
  )
  expect(error).toBeInstanceOf(ActorDied)
})

test('a second uncaught error does not hide the first', async () => {
  await using _mesh = await joinMesh({ name: 'root', logLevel: 'silent' })
  const error = await failureOf(
    openPatientNursery(async (nursery) => {
      const portal = await nursery.startActor('actor', { modules })
      await portal.run(throwTwice, file)
    }),
  )
  expect((error as ActorDied).cause).toBeInstanceOf(TypeError)
  expect(written()).toEqual(['throws again'])
})

test('an actor that crashed is restarted after its clean-up', async () => {
  await using _mesh = await joinMesh({ name: 'root', logLevel: 'silent' })
  await openPatientNursery(
    async (nursery) => {
      const portal = await nursery.startActor('actor', { modules })
      await portal.run(releaseInto, file)
      await portal.run(throwLater, 'error')
      await eventually('the crash is known', () => nursery.report.children[0]?.restartCount === 1)
      expect(written()).toEqual(['onExit of actor'])
      expect(await portal.run(name)).toBe('actor')
      nursery.cancel()
    },
    { strategy: 'one-for-one' },
  )
})

describe('in a root of run()', () => {
  const program = new URL('../../nursery/fixtures/uncaught-program.ts', import.meta.url)

  test.each([
    ['error', 'nobody catches this'],
    ['rejection', 'nobody awaits this'],
  ])('an unhandled %s ends the process as in plain Node, and the orphans clean up', async (what, words) => {
    const root = await startProgram(program, { args: [what, file] })
    expect(await root.waitForExit(20_000)).toEqual({ code: 1, signal: null })
    expect(root.stderr.join('\n')).toContain(`RangeError: ${words}`)
    expect(root.stdout).toEqual(['up'])
    await eventually('the orphan has cleaned up', () => written().length === 2)
    expect(written()).toEqual(['finally of actor', 'onExit of actor'])
  })

  test('unhandled cancellations are ignored', async () => {
    const root = await startProgram(program, { args: ['echo', file] })
    expect(await root.waitForExit(20_000)).toEqual({ code: 0, signal: null })
    expect(root.stdout).toEqual(['up', 'run has ended'])
    expect(root.stderr).toEqual(QUIET)
  })

  test('a program with its own unhandledRejection listener keeps running', async () => {
    const root = await startProgram(program, { args: ['listens', file] })
    expect(await root.waitForExit(20_000)).toEqual({ code: 0, signal: null })
    expect(root.stdout).toEqual(['up', 'heard RangeError: nobody awaits this', 'run has ended'])
  })
})

describe("Node's --unhandled-rejections", () => {
  const program = new URL('../root/fixtures/forgets.ts', import.meta.url)
  const FLAG = '--unhandled-rejections'
  const WARNS = { code: 0, wentOn: true, isShown: true }
  const SILENT = { code: 0, wentOn: true, isShown: false }
  const ENDS = { code: 1, wentOn: false, isShown: true }

  test.each<[string, string, string, object]>([
    ['run', `${FLAG} warn`, '', WARNS],
    ['run', '', '--unhandled_rejections "none"', SILENT],
    ['run', `${FLAG}=throw`, `${FLAG}=none`, ENDS],
    ['run', `${FLAG}=strict`, '', ENDS],
    ['run', `${FLAG}=warn-with-error-code`, '', { ...WARNS, code: 1 }],
    ['cancel', '', '', SILENT],
    ['cancel', `${FLAG}=warn-with-error-code`, '', SILENT],
    ['leave', '', `${FLAG}=warn`, WARNS],
    ['leave', '', '', ENDS],
    ['process', `${FLAG} warn`, '', WARNS],
    ['process', `${FLAG}=strict`, '', ENDS],
    ['thread', `${FLAG}=warn`, '', WARNS],
    ['thread', '', `${FLAG}=none`, SILENT],
  ])("holds in %s with '%s' and NODE_OPTIONS='%s'", async (place, flags, NODE_OPTIONS, expected) => {
    const nodeArgs = flags.split(' ').filter(Boolean)
    await using root = await startProgram(program, { args: [place], nodeArgs, env: { NODE_OPTIONS } })
    const { code } = await root.waitForExit(20_000)
    const isShown = root.stderr.join().includes('nobody awaits this')
    expect({ code, wentOn: root.stdout.includes('went on'), isShown }).toEqual(expected)
    expect(root.stderr.join()).not.toContain('another uncaught error')
  })
})
