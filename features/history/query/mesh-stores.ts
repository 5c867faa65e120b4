import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import type { MemberSnapshot } from '../../../discovery/shell/snapshot.ts'
import { describeError, GreenroomError, showActor } from '../../../node/errors/errors.ts'
import { readEnv } from '../../../node/input/environment.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { failAfter } from '../../../node/scopes/timeouts.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'
import { askAll } from '../../observer/ask-all.ts'
import type { MeshObserver } from '../../observer/mesh-observer.ts'
import { observeMesh, runtimeHere } from '../../observer/observe-mesh.ts'
import { listWork } from '../../../nursery/runtime/unfinished-work.ts'
import { keepsNoHistory } from '../builtins.ts'
import type { HistoryGap, HistorySourceOptions } from '../history-types.ts'
import type { EntryFilter } from '../store/entry-filter.ts'
import { historyDirectory, historyIn } from '../store/history-files.ts'
import type { HistorySource, Listing } from '../store/history-source.ts'
import { LocalSource } from '../store/local-source.ts'
import { remoteSource } from './remote-source.ts'
import { meshPaths } from '../../../discovery/rendezvous/mesh-paths.ts'
import { guestInvitationOf, readJoinTarget } from '../../joining/find-seeds.ts'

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

/** Finds the stores of a mesh: this machine's files, and those of every root that answers. Close it after use. */
export class MeshStores {
  /** Undefined for the current actor's mesh. */
  readonly #mesh: string | undefined
  readonly #timeoutMs: number
  readonly #local: readonly HistorySource[]
  #observer: MeshObserver | undefined

  constructor({ mesh, timeoutMs = HISTORY_TIMEOUT_MS }: HistorySourceOptions) {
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

  async close(): Promise<void> {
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
      await this.close()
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
