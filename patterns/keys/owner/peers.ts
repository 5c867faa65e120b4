import { targetOf } from '../../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { BackgroundTask } from '../../../node/async/background-task.ts'
import { backoffMs } from '../../../node/async/backoff.ts'
import { describeError, ProtocolError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'
import { decode, encode } from '../../../rpc/codec/codec.ts'
import { askStream } from '../../../rpc/functions/define-builtin.ts'
import { KEYS_REPORT } from '../kind/builtins.ts'
import { type Report, REPORT_ANSWER, type ReportAnswer } from '../kind/messages.ts'

/** The first and the longest wait before a report is sent again. @limit Internal, with MAX_RESEND_MS */
const RESEND_MS = 25
const MAX_RESEND_MS = 1_000
const PIECE_BYTES = 256 * 1024

/** The owner on this side. */
export interface Reporter {
  readonly runtime: ActorRuntime
  readonly kind: { readonly name: string }
  readonly report: Report
  /** The shards for which it needs this peer's offer. */
  wantedOf(peer: Peer): number[]
  /** @param sent the report that was answered */
  onAnswer(peer: Peer, sent: Report, answer: ReportAnswer | null): void
}

/** One incarnation of another owner of the kind. */
export class Peer {
  readonly record: ActorRecord
  /** Its latest. Null if it only has a module of that name. */
  report: Report | null | undefined
  /** When that arrived, or else when the peer was first seen, on discovery's clock. */
  heardAt: number
  readonly #reporter: Reporter
  readonly #scope: CancelScope
  readonly #sending: BackgroundTask

  constructor(reporter: Reporter, record: ActorRecord) {
    this.record = record
    this.heardAt = reporter.runtime.discovery.now()
    this.#reporter = reporter
    this.#scope = new CancelScope(reporter.runtime.scope)
    // Nothing depends on the end of a report that is no longer wanted.
    this.#scope.ackMs = 0
    this.#sending = new BackgroundTask({
      scope: this.#scope,
      work: async () => await this.#send(),
      retryMs: (failures) => backoffMs(failures, RESEND_MS, MAX_RESEND_MS),
      report: (error) => {
        // A peer that starts or stops fails for a moment. Only a missing grant lasts.
        const message = `cannot share the keys of '${reporter.kind.name}' with ${record.name}: ${describeError(error)}`
        areaLog('keys')[isNotGranted(error) ? 'error' : 'debug'](message)
      },
    })
    this.tell()
  }

  /** Sends this owner's report, and again until it has arrived. */
  tell(): void {
    this.#sending.wake()
  }

  close(): void {
    this.#scope.cancel('the other owner has gone')
    this.#scope.close()
  }

  async #send(): Promise<void> {
    const { runtime, kind, report } = this.#reporter
    const portal = runtime.rpc.portal(targetOf(runtime.discovery.directory.get(this.record.peerId) ?? this.record))
    const pieces: Uint8Array[] = []
    for await (const piece of askStream(portal, KEYS_REPORT, kind.name, report, this.#reporter.wantedOf(this))) {
      pieces.push(piece)
      this.heardAt = runtime.discovery.now()
    }
    const answer = pieces.length === 0 ? null : v.read(REPORT_ANSWER, decode(Buffer.concat(pieces)), malformed)
    this.#reporter.onAnswer(this, report, answer)
    if (this.#reporter.wantedOf(this).length > 0) this.tell()
  }
}

/** A parcel may be larger than any value that a call can carry. */
export function* piecesOf(answer: ReportAnswer): Generator<Uint8Array> {
  const bytes = encode(answer)
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES)
}

export function malformed(why: string): ProtocolError {
  return new ProtocolError(`the report of an owner of keys is malformed: ${why}`)
}
