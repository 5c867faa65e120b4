import { createHash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import {
  pidScope,
  runtimeDirectory,
  sessionDirectory,
  stateDirectory,
  userDirectory,
} from '../../node/system/platform.ts'

/** Where this user's files of a named mesh are. Resolved once, so a later change of the environment moves nothing. */
export interface MeshPaths {
  readonly mesh: string
  /** The mesh's folder in the runtime directory. */
  readonly runtime: string
  /** The same for login sessions. It differs from `runtime` when XDG_RUNTIME_DIR is not set. */
  readonly session: string | undefined
  /** The folder in the state directory that holds the paths below. */
  readonly state: string
  readonly membership: string
  readonly ledger: string
  /** A guest's invitation. */
  readonly guest: string
  /** The folder of identities, addresses and invitation counts. */
  readonly kept: string
  /** The file of the addresses of roots on other machines. */
  readonly addresses: string
  /** A second folder in which running programs register, the same whatever their runtime directory is. */
  readonly running: string
}

/** Mesh names are restricted because they are used as directory names. */
export function isMeshName(name: string): boolean {
  return typeof name === 'string' && /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/.test(name)
}

/** @throws InvalidArgument when the mesh name cannot be used */
export function meshPaths(mesh: string): MeshPaths {
  if (!isMeshName(mesh)) {
    throw new InvalidArgument(
      `mesh ${showGiven(mesh)} cannot be used as a mesh name: give 1 to 64 letters, digits, '.', '_' or '-', not beginning with a dot`,
    )
  }
  const state = meshStateDirectory()
  const session = sessionDirectory()
  const kept = join(state, `${mesh}.kept`)
  return {
    mesh,
    runtime: resolve(userDirectory(runtimeDirectory()), mesh),
    session: session === undefined ? undefined : resolve(userDirectory(session), mesh),
    state,
    // 'x.ledger.json' is the ledger of mesh 'x'.
    membership: join(state, mesh.endsWith('.ledger') ? `${mesh}.member` : `${mesh}.json`),
    ledger: join(state, `${mesh}.ledger.json`),
    guest: join(state, `${mesh}.guest`),
    kept,
    addresses: join(kept, 'addresses.json'),
    // Hosts and containers may share a state directory, and it outlives a boot. Their pids mean nothing here.
    running: join(kept, 'running', createHash('sha256').update(pidScope()).digest('hex').slice(0, 16)),
  }
}

/** The folder of the durable files of all meshes. */
export function meshStateDirectory(): string {
  return resolve(stateDirectory(), 'greenroom')
}
