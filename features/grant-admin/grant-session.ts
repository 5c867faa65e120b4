import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { type MeshFiles, openMesh } from '../../discovery/admission/mesh-files.ts'
import { onlyAGuest, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { askLostRoots } from '../../discovery/lookup/ask-lost-roots.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { type ActorRef, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { HistoryWriter } from '../../node/history/history-writer.ts'
import { readEnv } from '../../node/input/environment.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type ArgumentsOf, ask, type ValueBuiltin } from '../../rpc/functions/define-builtin.ts'
import { historyIn } from '../history/store/history-files.ts'
import { guestInvitationOf, readJoinTarget } from '../../discovery/admission/join-target.ts'
import { type Answer, askAll, reasonOf, rootsTriedIn, unanswered } from '../../nursery/inspect/ask-all.ts'
import { observeMesh } from '../observer/observe-mesh.ts'
import { type ActorRuntime, runtimeHere } from '../../nursery/runtime/actor-runtime.ts'
import type { Signer } from '../grants/format/signed.ts'
import { GrantStore } from '../grants/grant-store.ts'
import { gatewayLinkOf } from '../guest/feature.ts'

/** The time that a root has to confirm a grant or a revocation. @limit Internal */
const GRANT_TELL_MS = 5_000

/** What a program or command needs to manage the grants of one mesh. */
export interface GrantSession {
  readonly store: GrantStore
  readonly files: MeshFiles
  readonly keys: readonly Signer[]
  /** The current actor, if it is in that mesh. */
  readonly runtime: ActorRuntime | undefined
  readonly by: ActorRef
  readonly history: HistoryWriter | undefined
}

export async function openSession(named: string | undefined): Promise<GrantSession> {
  const here = runtimeHere()
  const gateway = here && gatewayLinkOf(here)
  if (named === undefined && gateway !== undefined) throw onlyAGuest(gateway.invitation.mesh, 'managing grants')
  const mesh = named ?? here?.options.mesh ?? readEnv('GREENROOM_MESH')
  if (mesh === undefined) throw new InvalidArgument("grants need a named mesh: pass 'mesh', or set GREENROOM_MESH")
  const runtime = here?.options.mesh === mesh ? here : undefined
  let files = runtime?.options.files
  if (files === undefined) {
    // Opening an unknown mesh would found it.
    if ((await secretHere(mesh)) === undefined) {
      if ((await guestInvitationOf(readJoinTarget(mesh))) !== undefined) throw onlyAGuest(mesh, 'managing grants')
      throw new InvalidArgument(
        `grants need a named mesh, and this machine is not a member of '${mesh}': join it, or name another mesh`,
      )
    }
    files = await openMesh(mesh)
    await files.rendezvous.close()
  }
  const store = await GrantStore.open(mesh, files)
  const keys = [...(await store.keys()), ...(runtime === undefined ? [] : [runtime.options.identity])]
  const by = runtime?.self ?? { name: operatorName(), id: store.machine.peerId }
  const folder = historyIn(dirname(files.addresses))
  const history =
    runtime?.history ?? (existsSync(folder) ? new HistoryWriter(folder, by, new CancelScope()) : undefined)
  return { store, files, keys, runtime, by, history }
}

export type RootAnswer = Answer<ActorRef, unknown>

/**
 * Calls a built-in in every root, and in the actor `also`, once for each list of arguments. Returns each one's last
 * answer, or its first failure. If the mesh cannot be reached, every root that is known here has failed.
 *
 * @param options `withLost`: whether the roots that were declared dead count as failed
 */
export async function askRoots<B extends ValueBuiltin>(
  { store, files, runtime }: GrantSession,
  builtin: B,
  calls: readonly ArgumentsOf<B>[],
  { also, withLost = false }: { readonly also?: string; readonly withLost?: boolean } = {},
): Promise<RootAnswer[]> {
  try {
    await using observer = await observeMesh(runtime === undefined ? { mesh: store.mesh } : {})
    const members = (await observer.members()).filter(({ id, parent }) => parent === null || id === also)
    // A frozen root of this machine still runs when the mesh has declared it dead.
    const unlisted = (await files.rendezvous.entries())
      .filter(({ peerId }) => !members.some(({ id }) => id === peerId) && files.ledger.banOf(peerId) === undefined)
      .map((entry) => ({ name: entry.name, id: entry.peerId, addresses: entry.addrs }))
    let asked: Target[] = [...members, ...unlisted]
    let answered: Answer<Target, unknown>[] = []
    const failed: RootAnswer[] = []
    for (const args of calls) {
      const answers = await askAll(asked, (root) => ask(observer.portal(root), builtin, ...args), GRANT_TELL_MS)
      failed.push(...unanswered(answers))
      answered = answers.filter(({ silent }) => silent === undefined)
      asked = answered.map(({ actor }) => actor)
    }
    const all = [...answered, ...failed]
    if (!withLost) return all
    const lost = (await askLostRoots(asked.map((root) => observer.portal(root)))).filter(
      ({ id }) => !all.some(({ actor }) => actor.id === id),
    )
    currentScope().throwIfCancelled()
    const error = new GreenroomError('MESH_UNREACHABLE', 'it was declared dead, and may only be cut off')
    return [...all, ...lost.map((actor) => ({ actor, silent: error.message, error, isRefused: false }))]
  } catch (error) {
    const tried = rootsTriedIn(error)
    if (tried === undefined) throw error
    return tried.map((actor) => ({ actor, silent: reasonOf(error), error, isRefused: false }))
  }
}
