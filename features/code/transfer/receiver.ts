import { pipeline } from 'node:stream/promises'
import { createZstdDecompress } from 'node:zlib'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { LimitExceeded } from '../../../node/errors/errors.ts'
import { codeOf } from '../../../node/files/private-files.ts'
import * as v from '../../../node/input/shapes.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { GREENROOM_VERSION } from '../../../node/system/version.ts'
import type { CodeOffer, CodePlan } from '../builtins.ts'
import { ZSTD_LIMITS } from '../format/manifest-delta.ts'
import { ownPlatform } from '../format/platform.ts'
import { MAX_MANIFEST_BYTES, refusal } from '../format/read-manifest.ts'
import type { CodeStore, StoreUpload } from '../cache/code-store.ts'
import { stalled, UPLOAD_STALL_MS } from './stall.ts'

/** Uploads that a host receives at a time. More are refused. @limit Shipping */
export const MAX_UPLOADS = 32
/** How often the sender hears of progress. @limit Internal */
const PROGRESS_MS = 250
/** Unpacked bytes that go to the store at a time. @limit Internal */
const UNPACKED_BYTES = 512 * 1024

/** An upload that has completed. `files` and `bytes` count what the host lacked, before compression. */
export interface Received {
  readonly peer: string
  readonly version: string
  readonly files: number
  readonly bytes: number
}

/** An upload between `codePlan` and `codePut`. */
interface Planned {
  readonly peer: string
  readonly version: string
  readonly upload: StoreUpload
  readonly expiry: LoopTimer
}

/** Serves `codeOffer`, `codePlan` and `codePut`. */
export class CodeReceiver {
  readonly #store: CodeStore
  readonly #onReceived: (got: Received) => void
  readonly #planned = new Map<number, Planned>()
  #uploads = 0

  constructor(store: CodeStore, onReceived: (got: Received) => void) {
    this.#store = store
    this.#onReceived = onReceived
  }

  async offer(_peer: string, ids: readonly string[], parts = ''): Promise<CodeOffer> {
    const host = { platform: ownPlatform(), node: process.versions.node, greenroom: GREENROOM_VERSION }
    return { ...host, ...(await this.#store.offer(ids, parts)) }
  }

  async plan(peer: string, ids: readonly string[], manifests: unknown, base?: string): Promise<CodePlan> {
    const shape = v.list(v.nullable(v.bytes(1, MAX_MANIFEST_BYTES)), ids.length, ids.length)
    const packed = v.read(shape, manifests, (why) => refusal(`the manifests are not valid: ${why}`))
    if (!packed.some(Boolean)) throw refusal('the plan has no manifest')
    if (this.#uploads >= MAX_UPLOADS)
      throw new LimitExceeded('MAX_UPLOADS', `the host is receiving ${MAX_UPLOADS} uploads: try again later`)
    this.#uploads += 1
    const upload = await this.#store.begin(ids, packed, base).catch((error: unknown) => {
      this.#uploads -= 1
      throw error
    })
    const abandon = async (): Promise<void> => await this.#end(this.#take(peer, upload.id).upload)
    const expiry = new LoopTimer(UPLOAD_STALL_MS, () => void abandon()).unref()
    this.#planned.set(upload.id, { peer, version: ids.at(-1)!, upload, expiry })
    if (currentScope().cancelled) await abandon()
    currentScope().throwIfCancelled()
    return { id: upload.id, missing: upload.missing }
  }

  async *put(peer: string, id: number, stream: unknown): AsyncGenerator<number> {
    const { upload, version } = this.#take(peer, id)
    const stop = new AbortController()
    const progress = { bytes: 0, hasMoved: false, isWaiting: false }
    const store = async (): Promise<true> => {
      await upload.reserve((isWaiting) => {
        progress.isWaiting = isWaiting
      })
      await unpack(stream, upload, progress, stop.signal)
      await upload.commit()
      this.#onReceived({ peer, version, files: upload.files, bytes: upload.bytes })
      return true
    }
    try {
      const done = store()
      for (let idleMs = 0; !(await waitAtMost(PROGRESS_MS, done, { scopes: [currentScope()] }));) {
        idleMs = progress.hasMoved || progress.isWaiting ? 0 : idleMs + PROGRESS_MS
        progress.hasMoved = false
        if (idleMs >= UPLOAD_STALL_MS) throw stalled(`the upload made no progress for ${UPLOAD_STALL_MS} ms`)
        if (idleMs === 0) yield progress.bytes
      }
    } catch (error) {
      throw /^Z(STD)?_/.test(codeOf(error) ?? '') ? refusal(`the upload is not valid zstd (${codeOf(error)})`) : error
    } finally {
      stop.abort()
      await this.#end(upload)
    }
  }

  #take(peer: string, id: number): Planned {
    const planned = this.#planned.get(id)
    if (planned?.peer !== peer) throw refusal(`the upload ${id} was not planned, or has expired: try again`)
    this.#planned.delete(id)
    planned.expiry.stop()
    return planned
  }

  async #end(upload: StoreUpload): Promise<void> {
    this.#uploads -= 1
    await upload.end()
  }
}

/** Decompresses only as fast as the store writes, and the store refuses the first byte beyond the declared sizes. */
async function unpack(
  stream: unknown,
  upload: StoreUpload,
  progress: { bytes: number; hasMoved: boolean },
  signal: AbortSignal,
): Promise<void> {
  if (!(Symbol.asyncIterator in Object(stream))) throw refusal('the upload is not a stream')
  const zstd = createZstdDecompress({ chunkSize: UNPACKED_BYTES, params: ZSTD_LIMITS })
  async function* receive(): AsyncGenerator<Uint8Array> {
    // Input that unpacks to nothing must end too. zstd adds far less than this to data that does not compress.
    let left = upload.bytes * 1.1 + 65_536
    for await (const piece of stream as AsyncIterable<unknown>) {
      if (!(piece instanceof Uint8Array) || piece.length === 0) throw refusal('the upload is not a stream of bytes')
      left -= piece.length
      if (left < 0) throw refusal('the upload has more bytes than its manifest declares')
      progress.hasMoved = true
      yield piece
    }
  }
  async function write(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    let writing: Promise<void> | undefined
    for await (const piece of pieces) {
      // One piece waits in the store's thread, so that it is never idle.
      const before = writing
      writing = upload.write(piece).then(() => {
        progress.bytes += piece.length
        progress.hasMoved = true
      })
      writing.catch((error: Error) => zstd.destroy(error))
      await before
    }
    await writing
  }
  await pipeline(receive, zstd, write, { signal })
}
