// The steps of an actor that wait for a run of their own workflow. Each step holds a slot that the awaited run may need.
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { Invocation } from '../transaction/invocation.ts'

export interface SelfWait {
  readonly workflow: string
  readonly key: string
  readonly step: string
  readonly awaitedKey: string
}

export interface BlockedStep extends SelfWait {
  /** The option that keeps the awaited run queued. */
  readonly limit: string
}

export const selfWaits: RuntimeState<Set<SelfWait>> = new RuntimeState()

/** Lists a watch until it has ended, if the calling code is a step of the watched workflow. @param watching never rejects */
export function trackSelfWait(runtime: ActorRuntime, kind: string, awaitedKey: string, watching: Promise<void>): void {
  const call = Invocation.current()?.of
  if (call?.step === undefined || call.step.run.workflow !== kind) return
  const wait = { ...call.step.run, step: call.name, awaitedKey }
  const waits = selfWaits.ensure(runtime, () => new Set())
  waits.add(wait)
  void watching.then(() => waits.delete(wait))
}
