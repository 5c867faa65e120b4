import { dirname, join } from 'node:path'
import { GreenroomError } from '../../node/errors/errors.ts'
import { Rendezvous } from '../rendezvous/rendezvous.ts'
import { mergeLedger, readLedger } from './ledger-file.ts'
import { type Ledger, newLedger } from './ledger.ts'
import { beganWith, isFounder, type Membership, readMembership } from './membership.ts'
import { type MeshPaths, meshPaths } from './mesh-paths.ts'
import { isPrivateDirectory } from '../../node/files/private-files.ts'
import { readGivenSecret, readRuntimeSecret } from './secret-file.ts'

/** What the state and runtime directories hold under one mesh name. */
export interface StoredMesh {
  readonly membership: Membership | undefined
  /** The merged ledger; undefined if this machine has no secret of the mesh. */
  readonly ledger: Ledger | undefined
  /** Whether the ledger has changes that are not in the state directory yet. */
  readonly hasUnsaved: boolean
  /** The runtime folders that hold a secret of this mesh. */
  readonly copies: readonly string[]
  /** Whether this process's runtime folder holds a different mesh of the same name. */
  readonly hasConflict: boolean
}

/**
 * Reads a mesh's files without changing any. A program that may not write to the state directory keeps its ledger in the
 * runtime folder, so that ledger is merged at every reading.
 *
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`
 */
export async function readStoredMesh(paths: MeshPaths): Promise<StoredMesh> {
  const { mesh, session, runtime } = paths
  // A rotation writes the ledger, the membership and then the copies. Reading in reverse finds no unknown secret.
  const found = new Map<string, Ledger | undefined>()
  for (const folder of new Set([session ?? runtime, runtime])) found.set(folder, await readRuntimeLedger(folder, mesh))
  const membership = await readMembership(paths)
  const saved = await readLedger(paths.ledger, mesh)
  let ledger = membership === undefined ? saved : ledgerWith(membership.secret, saved, mesh)
  let hasUnsaved = false
  const copies: string[] = []
  for (const [folder, copy] of found) {
    if (copy === undefined) continue
    if (ledger === undefined || (saved === undefined && copies.length === 0 && copy.hasHad(ledger.newest))) {
      ledger = copy
      hasUnsaved = true
    } else if (copy.hasHad(ledger.newest) || belongsTo(ledger, membership, copy.newest)) {
      if (mergeLedger(ledger, copy)) hasUnsaved = true
    } else continue
    copies.push(folder)
  }
  const hasConflict = found.get(runtime) !== undefined && !copies.includes(runtime)
  return { membership, ledger, hasUnsaved, copies, hasConflict }
}

/** The secret and ledger in a runtime folder. A folder that another user could have made counts as empty. */
export async function readRuntimeLedger(folder: string, mesh: string): Promise<Ledger | undefined> {
  if (!(await isPrivateDirectory(dirname(folder)))) return undefined
  const secret = await readRuntimeSecret(folder)
  if (secret === undefined) return undefined
  return ledgerWith(secret, await readLedger(join(folder, 'ledger.json'), mesh), mesh)
}

/** The folders in which this process would meet other programs of a mesh. Works with damaged files too. */
export async function rendezvousFolders(paths: MeshPaths): Promise<string[]> {
  const stored = await readStoredMesh(paths).catch(() => undefined)
  const isApart = stored?.hasConflict === true && (stored.membership === undefined || isFounder(stored.membership))
  return isApart ? [paths.runtime] : [...new Set([paths.runtime, ...(stored?.copies ?? []), paths.running])]
}

/** Whether a root of the mesh runs on this machine. */
export async function hasRunningRoots(paths: MeshPaths): Promise<boolean> {
  const rendezvous = new Rendezvous(paths.runtime, { mirrors: await rendezvousFolders(paths) })
  try {
    return (await rendezvous.entries()).length > 0
  } finally {
    await rendezvous.close()
  }
}

/** Whether a secret is the current one of a mesh or an earlier one. */
export function belongsTo(ledger: Ledger, membership: Membership | undefined, secret: Uint8Array): boolean {
  return ledger.hasHad(secret) || (membership !== undefined && beganWith(membership, secret))
}

/** The secret that this machine has for a mesh. Creates nothing. */
export async function secretHere(mesh: string): Promise<Uint8Array | undefined> {
  return (await readStoredMesh(meshPaths(mesh))).ledger?.newest ?? (await readGivenSecret())
}

export function nameInUse({ mesh, state, runtime }: MeshPaths): GreenroomError {
  return new GreenroomError(
    'MESH_NAME_IN_USE',
    `this machine already has a mesh '${mesh}' with another secret, perhaps the only copy. To keep both, set XDG_STATE_HOME and XDG_RUNTIME_DIR to other directories for one of them. ` +
      `To replace it, back up ${state} and ${runtime}, run 'greenroom leave --mesh ${mesh}' and join again`,
  )
}

export function onlyAGuest(mesh: string, what: string = 'this'): GreenroomError {
  return new GreenroomError(
    'ONLY_A_GUEST',
    `${what} needs a member of mesh '${mesh}', and the invitation here is a guest's: ask for one made without --can`,
  )
}

function ledgerWith(secret: Uint8Array, stored: Ledger | undefined, mesh: string): Ledger {
  return stored?.hasHad(secret) === true ? stored : newLedger(mesh, secret)
}
