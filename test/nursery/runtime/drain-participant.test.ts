import { expect, onTestFinished, test, vi } from 'vitest'
import { joinMesh, onDrain, sleep } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { DrainParticipant } from '../../../nursery/runtime/drain-participant.ts'
import type { Task } from '../../../rpc/callee/task.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()

/** A participant that adds each of its steps to a list. */
function recording(name: string, steps: Set<string>, running: Task[] = []): DrainParticipant {
  return {
    onBegin: async () => void steps.add(`${name} begins`),
    calls: {
      label: `calls of ${name}`,
      running: () => running,
      callers: () => [],
      refuse: () => void steps.add(`${name} refuses`),
    },
    outbox: { label: `flushing ${name}`, flush: async () => void steps.add(`${name} flushes`) },
  }
}

test('a drain takes each step for all participants before the next step', async () => {
  await using _root = await joinMesh()
  const { drain } = currentRuntime()
  const steps = new Set<string>()
  drain.participants.add(recording('a', steps)).add(recording('b', steps))
  expect(await drain.run()).toBe(true)
  expect([...steps]).toEqual(['a begins', 'b begins', 'a refuses', 'b refuses', 'a flushes', 'b flushes'])
})

test('a drain whose time is over names the participants whose calls still run', async () => {
  const warnings: string[] = []
  onTestFinished(redirectLogs((line) => warnings.push(line)))
  await using _root = await joinMesh()
  const { drain } = currentRuntime()
  drain.participants.add(recording('idle', new Set())).add(recording('busy', new Set(), [{} as Task]))
  expect(await drain.run(20)).toBe(false)
  expect(warnings).toEqual([expect.stringContaining('still running: calls of busy')])
})

test.for([{}, { drainMs: 1 }])('a root with %o leaves only after a participant with a drainMs', async (options) => {
  const root = await joinMesh(options)
  let hasFinished = false
  const onBegin = async (): Promise<void> => {
    await sleep(50)
    hasFinished = true
  }
  currentRuntime().drain.participants.add({ drainMs: 60_000, onBegin })
  await root.leave()
  expect(hasFinished).toBe(true)
})

test('a drain waits for each onDrain handler that was not removed, and prints the error of one', async () => {
  using printed = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const root = await joinMesh({ drainMs: 60_000 })
  const steps: string[] = []
  const remove = onDrain(() => steps.push('removed'))
  remove()
  onDrain(() => Promise.reject(new Error('no till')))
  onDrain(async () => {
    await sleep(20)
    onDrain(() => steps.push('late'))
    steps.push('slow')
  })
  await root.leave()
  expect(steps).toEqual(['late', 'slow'])
  expect(printed).toHaveBeenCalledWith(expect.stringContaining('an onDrain handler failed: Error: no till'))
})

test('leaving without a drain only flushes the outboxes', async () => {
  const steps = new Set<string>()
  {
    await using _root = await joinMesh()
    currentRuntime().drain.participants.add(recording('a', steps)).add(recording('b', steps))
  }
  expect([...steps]).toEqual(['a flushes', 'b flushes'])
})
