import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { currentActor, findActor, joinMesh, openNursery, run, shield, sleep, waitForActor } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { within } from '../../support/within.ts'
import { holdAndEnd, holdForEver, holding, isHolding, tellAtTheEnd } from '../../nursery/fixtures/holding.ts'
import { openPatientNursery } from '../../nursery/support/patient-nursery.ts'
import { describeForCi } from '../../nursery/support/start-methods.ts'
import { onExitSuites } from './support/on-exit-suites.ts'

expectNothingLeft()

describeForCi(onExitSuites)

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'greenroom-on-exit-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

const released = (): string[] => readFileSync(join(folder, 'log'), 'utf8').trim().split('\n')

test('a one-shot that returns runs its onExit handlers, even with graceMs 0', async () => {
  await using _mesh = await joinMesh({ startMethod: 'thread' })
  await openNursery(
    async (nursery) => {
      await nursery.runInActor('holder', holdAndEnd, join(folder, 'log'), 'value')
    },
    {
      graceMs: 0,
    },
  )
  expect(released()).toHaveLength(4)
})

test('an onExit handler can call other actors', async () => {
  await using _mesh = await joinMesh({ name: 'root', modules: [holding] })
  await openPatientNursery(async (nursery) => {
    const portal = await nursery.startActor('holder', { modules: [holding] })
    await portal.run(tellAtTheEnd, join(folder, 'log'), 'root')
    nursery.cancel()
  })
  expect(released()).toContain('root was told')
})

test('a hanging onExit handler does not keep a cancelled actor from ending, and fails its nursery', async () => {
  await using _mesh = await joinMesh({ name: 'root', logLevel: 'silent' })
  const started = performance.now()
  const ended = openNursery(
    async (nursery) => {
      const portal = await nursery.startActor('holder', { modules: [holding] })
      await portal.run(holdForEver)
      nursery.cancel()
    },
    { graceMs: deadline(300) },
  )
  await expect(ended).rejects.toMatchObject({ code: 'ACTOR_DIED', message: expect.stringContaining('onExit') })
  expect(performance.now() - started).toBeLessThan(deadline(4_000))
})

test('a root runs its onExit handlers after its tasks and its main function', async () => {
  const log: string[] = []
  await run(async () => {
    currentActor().onExit(() => log.push('released'))
    await openPatientNursery(async (nursery) => {
      nursery.start(async () => {
        await sleep(20)
        log.push('task')
      })
    })
    log.push('main')
  })
  expect(log).toEqual(['task', 'main', 'released'])
})

test('an actor can start and call another in onExit', async () => {
  let wasHelped = false
  await using mesh = await openTestMesh()
  const leaving = await mesh.startActor('leaving')
  const callAnother = async (): Promise<void> =>
    await openPatientNursery(async (nursery) => {
      const helper = await nursery.startActor('helper', { modules: [holding] })
      await helper.run(isHolding)
      wasHelped = true
      nursery.cancel()
    })
  await leaving.act(() => currentActor().onExit(callAnother))
  await leaving.leave()
  expect(wasHelped).toBe(true)
})

test('a cancelled actor can start and find actors behind a shield', async () => {
  let helped = 0
  const callAnother = async (): Promise<void> =>
    await openPatientNursery(async (nursery) => {
      const helper = await nursery.startActor('helper', { modules: [holding], startMethod: 'thread' })
      await helper.run(isHolding)
      helped += 1
      nursery.cancel()
    })
  const findAnother = async (): Promise<void> =>
    await openPatientNursery(async (nursery) => {
      await nursery.startActor('another', { modules: [holding], startMethod: 'thread' })
      await (await findActor('another'))!.run(isHolding)
      await (await waitForActor('another')).run(isHolding)
      helped += 1
      nursery.cancel()
    })
  const stop = new AbortController()
  const end = run(
    async () => {
      setImmediate(() => stop.abort())
      try {
        await sleep(600_000)
      } finally {
        await shield(10_000, callAnother)
        await shield(10_000, findAnother)
      }
    },
    { signal: stop.signal },
  )
  await expect(end).rejects.toMatchObject({ name: 'AbortError' })
  expect(helped).toBe(2)
})

test('a nursery that onExit leaves open ends with the actor', async () => {
  const mesh = await joinMesh({ startMethod: 'thread' })
  let block: Promise<unknown> | undefined
  currentActor().onExit(() => {
    block = openPatientNursery(async (nursery) => {
      await nursery.startActor('forgotten')
    }).catch((error) => error)
  })
  await mesh.leave()
  expect(await within('the block', block!)).toMatchObject({ why: 'the service left the mesh' })
})
