import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { openMesh } from '../../discovery/admission/mesh-files.ts'
import { onlyAGuest, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { type ActorRef, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { HistoryWriter } from '../../node/history/history-writer.ts'
import { readEnv } from '../../node/input/environment.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { type Outcome, settled } from '../../rpc/callee/broadcast-relay.ts'
import { builtinId, type BuiltinName } from '../../rpc/functions/builtins.ts'
import { historyIn } from '../history/store/history-files.ts'
import { guestInvitationOf, readJoinTarget } from '../joining/find-seeds.ts'
import { mapConcurrently } from '../observe/map-concurrently.ts'
import type { MeshObserver } from '../observe/mesh-observer.ts'
import { observeMesh, runtimeHere } from '../observe/observe-mesh.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import type { Signer } from './format/signed.ts'
import { GrantStore } from './grant-store.ts'

/** Milliseconds that a root has to confirm a grant or revocation. */
export const GRANT_TELL_MS = 5_000
const ROOTS_AT_ONCE = 16

/** What a program or command needs to manage the grants of one mesh. */
export interface GrantSession {
  readonly store: GrantStore
  readonly keys: readonly Signer[]
  /** The current actor, if it is in that mesh. */
  readonly runtime: ActorRuntime | undefined
  readonly by: ActorRef
  readonly history: HistoryWriter | undefined
}

export async function openSession(named: string | undefined): Promise<GrantSession> {
  const here = runtimeHere()
  if (named === undefined && here?.gatewayLink !== undefined)
    throw onlyAGuest(here.gatewayLink.invitation.mesh, 'managing grants')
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
  return { store, keys, runtime, by, history }
}

export type Answer = Outcome & { readonly actor: ActorRef }

/** Calls a built-in in every running root, and in the actor `also`. A mesh that is not running gives no answers. */
export async function askRoots(
  { store, runtime }: GrantSession,
  name: BuiltinName,
  args: readonly unknown[],
  also?: string,
): Promise<Answer[]> {
  let opened: MeshObserver | undefined
  try {
    const observer = (opened = await observeMesh(runtime === undefined ? { mesh: store.mesh } : {}))
    const asked = (await observer.members()).filter(({ id, parent }) => parent === null || id === also)
    const answers = await mapConcurrently(asked, ROOTS_AT_ONCE, async (member) => ({
      actor: { name: member.name, id: member.id },
      ...(await settled(
        failAfterLoopTime(GRANT_TELL_MS, () => observer.portal(member).call(builtinId(name), ...args)),
      )),
    }))
    currentScope().throwIfCancelled()
    return answers
  } catch (error) {
    if (error instanceof GreenroomError && ['MESH_UNREACHABLE', 'SECRET_CHANGED'].includes(error.code)) return []
    throw error
  } finally {
    await opened?.leave()
  }
}
