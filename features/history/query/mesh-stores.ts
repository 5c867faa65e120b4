import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import { peerIdShape } from '../../../discovery/records/signing.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import type { MemberSnapshot } from '../../../discovery/shell/snapshot.ts'
import { describeError, GreenroomError, ProtocolError, showActor } from '../../../node/errors/errors.ts'
import { readEnv } from '../../../node/input/environment.ts'
import * as v from '../../../node/input/shapes.ts'
import type { Checked } from '../../../node/input/read-options.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../../node/scopes/fail-after-loop-time.ts'
import { failAfter } from '../../../node/scopes/timeouts.ts'
import { runtimeHere } from '../../../nursery/runtime/actor-runtime.ts'
import { listWork } from '../../../nursery/runtime/unfinished-work.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { type ArgumentsOf, ask, type ResultOf, type ValueBuiltin } from '../../../rpc/functions/define-builtin.ts'
import { guestInvitationOf, readJoinTarget } from '../../../discovery/admission/join-target.ts'
import { askAll } from '../../../nursery/inspect/ask-all.ts'
import type { MeshObserver } from '../../observer/mesh-observer.ts'
import { observeMesh } from '../../observer/observe-mesh.ts'
import { HISTORY_BYTES, HISTORY_LIST, HISTORY_READ, keepsNoHistory } from '../builtins.ts'
import type { HistoryGap, HistorySourceOptions } from '../history-types.ts'
import type { EntryFilter } from '../store/entry-filter.ts'
import { historyDirectory, historyIn } from '../store/history-files.ts'
import type { HistorySource, Listing } from '../store/history-source.ts'
import { LocalSource } from '../store/local-source.ts'
import { isEntry } from '../store/parse-entry.ts'

/** Default wait for each answer. @limit Option */
const HISTORY_TIMEOUT_MS = 10_000
const DEFAULT_MESH = 'default'

export interface Store {
  readonly source: HistorySource
  readonly listing: Listing
}

/** The stores that could be reached at one moment. */
export interface Survey {
  readonly stores: readonly Store[]
  readonly gaps: readonly HistoryGap[]
  readonly members: readonly MemberSnapshot[]
}

/** Finds the stores of a mesh: this machine's files, and those of every root that answers. */
export class MeshStores implements AsyncDisposable {
  /** Undefined for the current actor's mesh. */
  readonly #mesh: string | undefined
  readonly #timeoutMs: number
  readonly #local: readonly HistorySource[]
  #observer: MeshObserver | undefined

  constructor({ mesh, timeoutMs = HISTORY_TIMEOUT_MS }: Checked<HistorySourceOptions>) {
    const own = runtimeHere()?.options
    const name = mesh ?? own?.mesh ?? (readEnv('GREENROOM_MESH') || DEFAULT_MESH)
    const isPrivate = name === own?.mesh && own.files === undefined
    const stored = isPrivate ? [] : [historyDirectory(name), historyIn(meshPaths(name).runtime)]
    if (isPrivate || name === DEFAULT_MESH) stored.push(historyDirectory(undefined))
    this.#mesh = name === own?.mesh ? undefined : name
    this.#timeoutMs = timeoutMs
    this.#local = stored.map((directory) => new LocalSource(directory))
  }

  /** @param filter selects the unsealed entries, which come with the listings */
  async survey(filter: EntryFilter): Promise<Survey> {
    const gaps: HistoryGap[] = []
    const off: string[] = []
    const members = await this.#members(gaps)
    const hosts = [
      ...this.#local.map((source) => ({ source, host: 'this machine' })),
      ...members
        .filter(({ parent }) => parent === null)
        .map((root) => ({
          source: remoteSource(this.#observer!.portal(root), this.#timeoutMs),
          host: showActor(root),
        })),
    ]
    const stores: Store[] = []
    // A remote source has its own timeout, and local files need none.
    for (const answer of await askAll(hosts, async ({ source }) => await source.list(filter), Infinity)) {
      const { source, host } = answer.actor
      if (answer.silent === undefined) stores.push({ source, listing: answer.value })
      else if (keepsNoHistory(answer.error)) off.push(host)
      else gaps.push(unreadable(host, answer.error))
    }
    if (off.length > 0) gaps.push({ missing: 'off', host: '', why: `history is off in ${listWork(off.sort())}` })
    // The roots of one machine share a store.
    const byHost = Map.groupBy(stores, ({ listing }) =>
      listing.own === undefined ? listing : `${listing.own} ${listing.host}`,
    )
    return { stores: [...byHost.values()].map(([first]) => first!), gaps, members }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const observer = this.#observer
    this.#observer = undefined
    await observer?.leave()
  }

  async #members(gaps: HistoryGap[]): Promise<MemberSnapshot[]> {
    const mesh = this.#mesh
    try {
      if (this.#observer === undefined && mesh !== undefined && !(await hasAccess(mesh))) return []
      return await failAfter(this.#timeoutMs, async () => {
        this.#observer ??= await observeMesh(mesh === undefined ? {} : { mesh })
        return await this.#observer.members()
      })
    } catch (error) {
      currentScope().throwIfCancelled()
      await this[Symbol.asyncDispose]()
      const why = error instanceof GreenroomError ? error.message : describeError(error)
      gaps.push(unreachable('', `only this machine's files were read: ${why}`, error))
      return []
    }
  }
}

async function hasAccess(mesh: string): Promise<boolean> {
  return ((await secretHere(mesh)) ?? (await guestInvitationOf(readJoinTarget(mesh)))) !== undefined
}

export function unreadable(host: string, error: unknown): HistoryGap {
  return unreachable(host, `its history cannot be read: ${describeError(error)}`, error)
}

function unreachable(host: string, why: string, error: unknown): HistoryGap {
  return { missing: 'unreachable', host, why, ...(isNotGranted(error) && { refused: true }) }
}

const page = v.object({
  entries: v.list(v.matching('an entry', isEntry)),
  gaps: v.list(v.object({ missing: v.string, host: v.string, why: v.string })),
})
const segment = v.object({
  log: peerIdShape,
  name: v.string,
  host: v.string,
  from: v.string,
  to: v.string,
  size: v.integer(),
  first: v.integer(),
  next: v.integer(),
})
const listing = v.object({ ...page.fields, host: v.string, own: v.nullish(v.string), segments: v.list(segment) })

/** Reads another host's store through one of its roots, and checks the shape of each answer. */
function remoteSource(portal: Portal, timeoutMs: number): HistorySource {
  async function checked<B extends ValueBuiltin>(
    shape: v.Shape<unknown>,
    builtin: B,
    ...args: ArgumentsOf<B>
  ): Promise<ResultOf<B>> {
    const answer = await failAfterLoopTime(timeoutMs, () => ask(portal, builtin, ...args))
    if (!v.fits(shape, answer)) throw new ProtocolError(`the answer to ${builtin.name} has the wrong shape`)
    return answer
  }
  return {
    list: (filter) => checked(listing, HISTORY_LIST, filter),
    read: ({ log, name, size }, filter, start) => checked(page, HISTORY_READ, { log, name, size }, filter, start),
    bytes: ({ log, name, size }) => checked(v.bytes(0, Infinity), HISTORY_BYTES, { log, name, size }),
  }
}
