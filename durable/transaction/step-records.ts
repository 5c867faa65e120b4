// Makes a step's call commit once for as long as the step can run again. A receipt would not do, because it expires.
//
// The call's own commit stores two records under the path of the step's run, as pages. One has the result. The other marks
// that the step has made its nth call of this function and key. They are deleted when the step succeeds, or with the run.
import { hash } from 'node:crypto'
import { decode } from '../../rpc/codec/codec.ts'
import type { CallingStep } from '../kind/protocol.ts'
import { ERASED_RESULT, fromBytes, MAX_STATE_BYTES, pathOf, TIMER_PREFIX, toBytes } from '../store/format.ts'
import type { StoredTimer, StoreRequest, StoreResult } from '../store/store.ts'
import { packCall, unpackCall } from '../store/stored-call.ts'
import { withStatus } from '../store/timer-status.ts'
import { newId, type InvokedCall } from './invocation.ts'

/** What a record takes beside its result. An import accepts no larger body than a state. */
const RECORD_MARGIN_BYTES = 16

/** The records of one call. */
export class StepRecords {
  readonly names: readonly [result: string, mark: string]
  /** The id of an earlier attempt's nth call of this function and key, or '' if its mark lacks that. {@link load} sets it. */
  earlierId: string | undefined
  readonly #callId: string
  readonly #runPath: string
  readonly #runId: string
  #hasRun = false

  /** The names follow from the call, so a caller reaches only records that it could have made. @throws InvalidArgument */
  constructor(step: CallingStep, { path, name, callId }: Pick<InvokedCall, 'path' | 'name' | 'callId'>) {
    const [workflow, key, runId, stepId, place] = step
    this.names = [recordName(stepId, path, name, callId), recordName(stepId, path, name, place)]
    this.#runPath = pathOf(workflow, key)
    this.#runId = runId
    this.#callId = callId
  }

  /** Returns the encoded result, if the call has committed before. @throws StoreFailed */
  async load(load: (request: StoreRequest) => Promise<StoreResult>): Promise<Uint8Array | undefined> {
    const path = this.#runPath
    const [{ state, timer }, mark] = await Promise.all([
      load({ path, timer: this.names[0] }),
      load({ path, timer: this.names[1], skipsState: true }),
    ])
    const run = state && (decode(state) as { greenroomRun?: unknown; id?: unknown } | undefined)
    this.#hasRun = run?.greenroomRun !== undefined && run.id === this.#runId
    this.earlierId = mark.timer && ((unpackCall(fromBytes(mark.timer.body)).args[0] as string | undefined) ?? '')
    return timer && (unpackCall(fromBytes(timer.body)).args[0] as Uint8Array)
  }

  /** The records to commit. There are none if the run is gone or in another store, because nothing would delete them. */
  toWrite(result: Uint8Array): StoredTimer[] {
    if (!this.#hasRun) return []
    const kept = result.length + RECORD_MARGIN_BYTES > MAX_STATE_BYTES ? ERASED_RESULT : result
    return [this.#record(this.names[0], [kept]), this.#record(this.names[1], [this.#callId])]
  }

  #record(name: string, args: readonly unknown[]): StoredTimer {
    const body = toBytes(packCall({ name: '$page', args, version: 0 }))
    const timer = { path: this.#runPath, name, id: newId(), due: 0, attempts: 0, error: '', body }
    return withStatus(timer, { type: 'page', lastError: '' })
  }
}

function recordName(...parts: (string | number)[]): string {
  return `${TIMER_PREFIX}call ${hash('sha256', JSON.stringify(parts), 'base64url').slice(0, 22)}`
}
