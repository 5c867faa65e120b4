// Each queue with one user that is stuck, at a size beyond the queue's bound.
import { expect, onTestFinished, test } from 'vitest'
import { replicaState } from '../../../durable/replica/replica-state.ts'
import { pack, toBytes } from '../../../durable/store/format.ts'
import { currentActor } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { links, refuse, SWITCHED } from '../fixtures/switched-store.ts'
import { newFile, timer, write } from '../store/support.ts'
import { declareJobs, note, type Notes, range, serve, statsOf } from './support.ts'

const PATIENT = { retries: { hang: { timeoutMs: 600_000 } } }

function count(self: Notes): number {
  self.state[0] = Number(self.state[0] ?? 0) + 1
  return Number(self.state[0])
}

function gated() {
  const gate = Promise.withResolvers<void>()
  const jobs = declareJobs({ hang, count }, PATIENT)
  async function hang(): Promise<void> {
    await gate.promise
  }
  return { jobs, hang, open: gate.resolve }
}

test('a function that hangs on 11,000 keys delays no other, and all of them run once it returns', async () => {
  const { jobs, hang, open } = gated()
  const { replicas, inJob, untilNotes } = await serve(jobs, 1, `sqlite:${newFile()}`)
  for (const half of 'ab')
    await inJob('from', (self) => range(5_500).forEach((n) => self.send(jobs.get(half + n), hang)))
  await eventually('they hang', async () => (await statsOf(replicas[0]!)).runningTimers === 1_024)
  await inJob('other', (self) => self.setTimer('t', 0, note, 'fired'))
  expect(await untilNotes('other', 1)).toEqual(['fired'])
  open()
  await eventually('all have run', async () => (await statsOf(replicas[0]!)).timersFired === 11_001, 20_000)
})

test('a backlog of 24,000 sends to one key delays no other key, and each takes effect once', async () => {
  const { jobs, hang, open } = gated()
  const { inJob, notesOf, untilNotes } = await serve(jobs, 2, `sqlite:${newFile()}`)
  await inJob('busy', (self) => self.setTimer('t', 0, hang))
  for (const from of 'abcd') await inJob(from, (self) => range(6_000).forEach(() => self.send(jobs.get('busy'), count)))
  await inJob('a', (self) => range(8).forEach((n) => self.send(jobs.get(`other ${n}`), count)))
  for (const n of range(8)) expect(await untilNotes(`other ${n}`, 1)).toEqual([1])
  expect(await notesOf('busy')).toEqual([])
  open()
  await eventually('all have arrived', async () => (await notesOf('busy'))[0] === 24_000, 20_000)
})

test.each([1, 30])(
  'calls that pile up on %i keys delay no other key, keep their order, and can be cancelled',
  async (keys) => {
    const { jobs, hang, open } = gated()
    const { mesh } = await serve(jobs)
    await mesh.act(async () => {
      await jobs.get('idle').run(count)
      const hanging = range(keys).map((n) => jobs.get(`${n}`).run(hang))
      const piled = range(4_500).map((n) => jobs.get(`${n % keys}`).run(count))
      expect(await jobs.get('idle').run(count)).toBe(2)
      expect(await jobs.get('0').read()).toEqual([])
      expect(await failureOf(jobs.get('0').with({ timeoutMs: 10 }).run(count))).toMatchObject({
        code: 'DEADLINE_EXCEEDED',
      })
      open()
      await Promise.all(hanging)
      expect(await Promise.all(piled)).toEqual(range(4_500).map((n) => Math.floor(n / keys) + 1))
      expect(await jobs.get('0').run(count)).toBe(4_500 / keys + 1)
    })
  },
)

test('calls of a function that hangs on 4,500 keys delay no other function', async () => {
  const { jobs, hang, open } = gated()
  const { mesh } = await serve(jobs)
  await mesh.act(async () => {
    await jobs.get('idle').run(count)
    const hanging = range(4_500).map((n) => jobs.get(`${n}`).run(hang))
    expect(await jobs.get('idle').run(count)).toBe(2)
    open()
    expect(await Promise.all(hanging)).toHaveLength(4_500)
  })
})

test('sends reach other replicas without any poll', async () => {
  const pass = (self: Notes, left: number, way: string[]): void => {
    if (left === 0) self.state = way
    else self.send(jobs.get(`${left - 1}`), pass, left - 1, [...way, currentActor().name])
  }
  const jobs = declareJobs({ pass })
  onTestFinished(() => links.clear())
  for (const name of 'abc') links.set(name, { before: (method) => method === 'due' && refuse() })
  const { inJob, untilNotes } = await serve(jobs, 3, SWITCHED)
  await inJob('first', (self) => pass(self, 60, []))
  expect(new Set(await untilNotes('0', 60))).toEqual(new Set('abc'))
})

test('one replica polls for all, and the others take over when its polls fail', async () => {
  const polls: string[] = []
  onTestFinished(() => links.clear())
  for (const name of 'abc') links.set(name, { before: (method) => method === 'due' && polls.push(name) })
  const { inJob, untilNotes } = await serve(declareJobs({}), 3, SWITCHED)
  polls.length = 0
  await eventually('only one polls', () => polls.length >= 5 && new Set(polls.slice(-5)).size === 1, 10_000)
  links.set(polls.at(-1)!, { before: (method) => method === 'due' && refuse() })
  // These are too far ahead to be held from their commit.
  for (const n of range(20)) await inJob(`${n}`, (self) => self.setTimer('t', 2_700, note, n))
  for (const n of range(20)) expect(await untilNotes(`${n}`, 1, 10_000)).toEqual([n])
})

test('sends that wait for 1,024 busy keys delay no send of that function to an idle key', async () => {
  const { jobs, hang, open } = gated()
  const { mesh, replicas, inJob, untilNotes } = await serve(jobs)
  const hanging = mesh.act(() => Promise.all(range(1_024).map((n) => jobs.get(`${n}`).run(hang))))
  await eventually('they hang', async () => (await statsOf(replicas[0]!)).active === 1_024)
  await inJob('from', (self) => [...range(1_024), 'idle'].forEach((key) => self.send(jobs.get(`${key}`), count)))
  expect(await untilNotes('idle', 1)).toEqual([1])
  open()
  await hanging
})

test('10,000 keys that go on to a hanging function do not delay the function before it', async () => {
  const { hang, open } = gated()
  const place = (self: Notes) => self.setTimer('t', 0, hang)
  const jobs = declareJobs({ hang, place }, PATIENT)
  const { replicas, inJob } = await serve(jobs)
  const fired = async () => (await statsOf(replicas[0]!)).timersFired
  await inJob('from', (self) => range(10_000).forEach((n) => self.send(jobs.get(`${n}`), place)))
  await eventually('all are placed', async () => (await fired()) === 10_000, 20_000)
  await inJob('from', (self) => self.send(jobs.get('idle'), place))
  await eventually('the next is placed', async () => (await fired()) > 10_000)
  expect(await fired()).toBe(10_001)
  open()
})

test('a claim that a living replica has abandoned does not stop its key', async () => {
  const { replicas, untilNotes } = await serve(declareJobs({}), 2)
  await replicas[1]!.act(async () => {
    const runtime = currentRuntime()
    const { peerId, inc } = runtime.discovery.state.registry.get(runtime.self.id)!
    const error = `[running at ${peerId}/${inc} until ${Date.now() + 600_000}] `
    const left = { error, due: Date.now(), body: toBytes(pack(['note', ['run']], 'args')) }
    const setTimers = range(20).map((n) => timer(`job/${n}`, 'send:1', left))
    await replicaState.of(runtime)!.store.commit([write('other/1', { setTimers })])
  })
  for (const n of range(20)) expect(await untilNotes(`${n}`, 1)).toEqual(['run'])
})
