// In a deploy, a new replica can begin work before the old ones have its record. They must not take it for ended.
import { expect, onTestFinished, test } from 'vitest'
import { pack, toBytes } from '../../durable/store/format.ts'
import { currentActor } from '../../index.ts'
import { delayInput } from '../../node/network/libp2p-internals/transport-input.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { TestActor } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { links, SWITCHED } from './fixtures/switched-store.ts'
import { timer, write } from './store/support.ts'
import { declareJobs, note, type Notes, serve, statsOf, storeOf } from './timers/support.ts'
import { declare, gate, serve as serveWorkflows } from './workflow/support.ts'

/** These actors hear only each other. Unlike with `cutOff`, actors that start later do not reach them either. */
async function isolate(...actors: TestActor[]): Promise<Disposable> {
  const isOutside = (peer: string): boolean => !actors.some(({ id }) => id === peer)
  const undo: (() => void)[] = []
  for (const actor of actors) {
    const { network } = await actor.act(() => currentRuntime())
    const unwatch = network.eachConnection((connection) => {
      if (isOutside(connection.remotePeer.toString())) undo.push(delayInput(connection, Infinity))
    })
    undo.unshift(network.refusePeers(isOutside), unwatch)
  }
  return {
    [Symbol.dispose]: () => {
      for (const step of undo) outsideScopes(step)
    },
  }
}

function mailJobs() {
  const held = gate()
  const mail = async (self: Notes) => {
    await held.pass()
    note(self, `mailed by ${currentActor().name}`)
  }
  const giveUp = (self: Notes) => note(self, 'given up')
  const jobs = declareJobs({ mail, giveUp }, { retries: { mail: { attempts: 1, otherwise: giveUp } } })
  return { jobs, mail, held }
}

test('a replica leaves an attempt and its key to a new replica that it has not heard of', async () => {
  const { jobs, mail, held } = mailJobs()
  const { mesh, replicas, inJob, untilNotes } = await serve(jobs, 1, SWITCHED)
  const old = replicas[0]!
  onTestFinished(() => links.clear())
  let known: Promise<unknown>
  {
    using _ = await isolate(old)
    known = mesh.startActor('next', { modules: [jobs] })
    // The old replica must not be the first to find the timer.
    const begun = Promise.withResolvers<void>()
    links.set(old.name, { before: (method) => method === 'due' && begun.promise })
    await inJob('17', (self) => self.setTimer('t', 0, mail))
    await held.untilArrived()
    begun.resolve()
    const called = old.act(() => jobs.get('17').run(note, 'called'))
    await eventually('the timer and the call wait at the old replica', async () => {
      const { active, timerDelayMs } = await statsOf(old)
      return active === 1 && timerDelayMs! > 1_500
    })
    held.open()
    await called
  }
  await known
  expect([await untilNotes('17', 2), held.arrived]).toEqual([['mailed by next', 'called'], 1])
})

test('a replica leaves a run to a new replica that it has not heard of', async () => {
  const held = gate()
  const task = declare('task', (flow) => flow.step('work', async () => await held.pass()))
  const { act, replicas, start } = await serveWorkflows([task], { count: 2 })
  const [old, leaving] = replicas as [TestActor, TestActor]
  let known: Promise<unknown>
  let left: Promise<unknown>
  {
    using _ = await isolate(old, leaving)
    known = start('next')
    await act(() => task.get('17').start())
    await held.untilArrived()
    const store = await storeOf(old)
    const revision = async () => (await store.load([{ path: 'task/17' }]))[0]!.rev
    const before = await revision()
    // A change of replicas makes the old one check all runs.
    left = leaving.leave()
    await eventually('the old replica has checked the run', async () => (await revision()) !== before)
    held.open()
    await act(() => task.get('17').result())
  }
  await Promise.all([known, left])
  expect(held.arrived).toBe(1)
})

test.each([
  ['from before a restart is counted at once', -3_600_000, 0, 9_000],
  ['that never appears is counted after 10 s', 0, 10_000, Infinity],
])('the attempt of an unknown replica %s', { timeout: deadline(60_000) }, async (_, startsInMs, leastMs, mostMs) => {
  const { jobs } = mailJobs()
  const { replicas, untilNotes } = await serve(jobs)
  const now = Date.now()
  const error = `[running at unknown/${now + startsInMs} until ${now + 3_600_000}] `
  const body = toBytes(pack(['mail', []], 'args'))
  const store = await storeOf(replicas[0]!)
  await store.commit([write('other/1', { setTimers: [timer('job/17', 'timer:t', { due: now, error, body })] })])
  expect(await untilNotes('17', 1, 30_000)).toEqual(['given up'])
  expect(Date.now() - now).toSatisfy((ms: number) => ms >= leastMs && ms < mostMs)
})
