import type { Flow, StepRetry, WorkflowRun } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { until } from './support.ts'

/** The outside world: it sees each attempt with its idempotency key, and fails those whose names are in `broken`. */
export function world(...faults: string[]) {
  const broken = new Set(faults)
  const attempts: { name: string; id: string }[] = []
  const done: string[] = []
  const effect = (name: string, id: string) => {
    attempts.push({ name, id })
    if (broken.has(name)) throw new Error(`${name} is broken`)
    done.push(name)
    return name
  }
  return {
    broken,
    done,
    effect,
    step: (flow: Flow, name: string, seen = name, retry: StepRetry = { attempts: 1 }) =>
      flow.step(name, ({ id }) => effect(seen, id), retry),
    bug: (name = 'bug') => {
      if (broken.has(name)) throw new TypeError(name)
    },
    countKeys: (name: string) => new Set(attempts.filter((one) => one.name === name).map(({ id }) => id)).size,
  }
}

export async function startAndFail(run: WorkflowRun, ...args: unknown[]) {
  await run.start(...args)
  return await until(run, 'failed')
}

export async function refusalOf(run: WorkflowRun, from?: string) {
  const { code, message } = (await failureOf(run.retry({ from }))) as { code: string; message: string }
  if (code !== 'RETRY_REFUSED') throw new Error(message)
  return message
}
