import { createHash, randomBytes } from 'node:crypto'
import { readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { KeyStore } from '../../node/network/security/identity.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { TimedSecret } from '../../node/network/security/mesh-secrets.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import { MAX_ADDRESS_BOOK_BYTES } from '../seeds/address-book.ts'
import { keepFoundingOfOthers } from './founding.ts'
import { InvitationIssuer } from './invitations.ts'
import { saveLedger } from './ledger-file.ts'
import { type Ledger, newLedger } from './ledger.ts'
import {
  foundMembership,
  isFounder,
  saveMembership,
  type Membership,
  readMembership,
  storedGuestInvitation,
} from './membership.ts'
import { type MeshPaths, meshPaths } from './mesh-paths.ts'
import { MountedSecret } from './mounted-secret.ts'
import {
  clearTemporaryFiles,
  howToWrite,
  isDenied,
  readOrCreate,
  namesIn,
  openPrivateDirectory,
  readPrivateFile,
} from '../../node/files/private-files.ts'
import { openRendezvousFolder } from '../rendezvous/rendezvous-directory.ts'
import { rendezvousLimits } from '../rendezvous/rendezvous-entry.ts'
import { type Entry, Rendezvous } from '../rendezvous/rendezvous.ts'
import { createRuntimeSecret, SECRET_BYTES, updateRuntimeSecret } from './secret-file.ts'
import { nameInUse, onlyAGuest, readRuntimeLedger, readStoredMesh, type StoredMesh } from './stored-mesh.ts'

/** Milliseconds after which the list of running programs of another boot or host is removed. */
const STALE_RUNNING_MS = 24 * 3_600_000

/** The ids of the secrets that this process has made, until a root starts with them. */
const unusedSecrets = new Set<string>()

/** Whether this process has just made the mesh's secret. It is true only for the first root that asks. */
export function takeNewSecret({ ledger }: MeshFiles): boolean {
  return unusedSecrets.delete(secretIdOf(ledger.newest))
}

/** The local files of a named mesh. */
export interface MeshFiles {
  readonly rendezvous: Rendezvous
  readonly ledger: Ledger
  /** The file in GREENROOM_SECRET_FILE, if that is set. */
  readonly mount?: MountedSecret | undefined
  readonly invitations: InvitationIssuer
  /** The file of the addresses of its roots on other machines. */
  readonly addresses: string
  /** The file of the profile that those roots last told. */
  readonly profile: string
  /** The file of the highest term offset that this machine has seen, and the one to use if that cannot be written. */
  readonly termOffset: readonly string[]
  /** Likewise for whether the mesh has met another machine. */
  readonly hasMet: readonly string[]
  /** Likewise for the folder of the machine's seat in elections. */
  readonly seat: readonly string[]
  /** Whether this machine has joined by an invitation. */
  readonly isInvited: boolean
  /** Stores the identity of an actor name from one start to the next. */
  keyFor(name: string): KeyStore
  /** Adds to the ledger what other programs of this machine have saved, then saves it and the secret. */
  save(): Promise<void>
  /** The secrets that open connections, as another program of this machine may have saved them meanwhile. */
  readSecrets(): Promise<readonly TimedSecret[]>
}

/**
 * Opens the files of a mesh, and founds the mesh if this machine has no secret for it. Files that the first release left
 * in the runtime directory are copied to the state directory.
 *
 * @param newSecret the secret if it founds the mesh; default a random one
 * @throws InvalidArgument when the mesh name cannot be used
 * @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE`, `MESH_NAME_IN_USE`
 */
export async function openMesh(mesh: string, newSecret?: Uint8Array): Promise<MeshFiles> {
  const paths = meshPaths(mesh)
  const mount = await MountedSecret.open(paths)
  await openRendezvousFolder(paths.runtime)
  const isSettled = await mount?.reconcile()
  const files = await openOrFound(paths, mount?.secret, newSecret)
  if (isSettled === true) await mount?.remember()
  await keepFoundingOfOthers(paths)
  return { ...files, mount }
}

async function openOrFound(paths: MeshPaths, given?: Uint8Array, newSecret?: Uint8Array): Promise<MeshFiles> {
  const { mesh } = paths
  let stored = await readStoredMesh(paths)
  const first = stored.ledger?.newest ?? given ?? newSecret ?? randomBytes(SECRET_BYTES)
  if (given === undefined && stored.ledger === undefined) unusedSecrets.add(secretIdOf(first))
  if (stored.membership === undefined) {
    // Founding a mesh of that name would hide the real one.
    if (given === undefined && (await storedGuestInvitation(paths)) !== undefined) throw onlyAGuest(mesh)
    try {
      await foundMembership(paths, first)
    } catch (error) {
      // An unsafe state directory must not hold the secret, but the mesh can still run.
      if (!(error instanceof GreenroomError) || error.code !== 'RENDEZVOUS_UNSAFE') throw error
      return await openTransient(paths, first, error.message)
    }
    stored = await readStoredMesh(paths)
  }
  const { membership, ledger, hasConflict } = stored
  if (membership === undefined || ledger === undefined)
    return await openTransient(
      paths,
      first,
      `${paths.state} is not writable, or its disk is full. Set XDG_STATE_HOME to a writable directory`,
    )
  if (!hasConflict) return await openDurable(paths, { ...stored, membership, ledger })
  if (!isFounder(membership)) throw nameInUse(paths)
  // The first release founded one mesh for each runtime directory. Only one of them can have the state directory.
  return await openTransient(
    paths,
    first,
    `${paths.membership} holds another mesh of that name. Set XDG_STATE_HOME to another directory to keep both, or move ${paths.runtime} aside to use the saved one`,
  )
}

/** Like {@link openMesh}, for a caller that does not register as a root. `roots` are this machine's running ones. */
export async function readMesh(mesh: string): Promise<MeshFiles & { readonly roots: Entry[] }> {
  const files = await openMesh(mesh)
  try {
    return { ...files, roots: await files.rendezvous.entries() }
  } finally {
    await files.rendezvous.close()
  }
}

async function openDurable(
  paths: MeshPaths,
  { membership, ledger, copies, hasUnsaved }: StoredMesh & { membership: Membership; ledger: Ledger },
): Promise<MeshFiles> {
  const { mesh, runtime, kept } = paths
  const folders = [...new Set([runtime, ...copies])]
  const invitations = new InvitationIssuer(mesh, () => ledger.newest, ...folders, kept)
  // Scripts read the copy. The shared temporary directory gets none, because a `leave` in a session would miss it.
  const copySecret = async (): Promise<void> => {
    if (runtime === paths.session) await createRuntimeSecret(runtime, ledger.newest)
  }
  const keep = async (): Promise<void> => {
    await saveLedger(paths.ledger, ledger)
    const saved = await readMembership(paths)
    if (saved === undefined || !Buffer.from(saved.secret).equals(ledger.newest))
      await saveMembership(paths, { ...(saved ?? membership), secret: ledger.newest })
    for (const folder of folders) await updateRuntimeSecret(folder, ledger.newest)
  }
  // The next process that may write to the state directory copies these changes there.
  const orInRuntime = async <T>(saving: Promise<T>, fallback: () => Promise<T>): Promise<T> => {
    try {
      return await saving
    } catch (error) {
      if (!isDenied(error)) throw error
      warnOnce(
        `changes to mesh '${mesh}' are stored only in ${runtime} and may not survive a reboot: ${howToWrite(paths.state, error)}`,
      )
      await createRuntimeSecret(runtime, ledger.newest)
      return await fallback()
    }
  }
  try {
    await openPrivateDirectory(kept)
    for (const folder of copies) await migrate(folder, kept)
    if (hasUnsaved) await keep()
    await invitations.synchronize()
    await openRendezvousFolder(paths.running)
    await removeLeftovers(paths)
  } catch (error) {
    // A sandboxed service may only be allowed to read the state directory, or its disk is full.
    if (!isDenied(error)) throw error
  }
  await copySecret()
  await updateRuntimeSecret(runtime, ledger.newest)
  return {
    rendezvous: new Rendezvous(runtime, { mirrors: [...copies, paths.running], afterRepair: copySecret }),
    ledger,
    invitations,
    addresses: paths.addresses,
    profile: join(kept, 'profile'),
    termOffset: [kept, runtime].map((folder) => join(folder, 'term-offset')),
    hasMet: [kept, runtime].map((folder) => join(folder, 'has-met')),
    seat: [kept, runtime].map((folder) => join(folder, 'seat')),
    isInvited: !isFounder(membership),
    keyFor: (name) => {
      const store = keyStore(kept, name)
      const storeInRuntime = async (key: Uint8Array): Promise<Uint8Array> =>
        await keyStore(await openPrivateDirectory(join(runtime, 'keys')), name).store(key)
      return { ...store, store: (key) => orInRuntime(store.store(key), () => storeInRuntime(key)) }
    },
    save: () => orInRuntime(keep(), () => saveInRuntime(runtime, ledger)),
    readSecrets: async () => ((await readStoredMesh(paths)).ledger ?? ledger).secrets,
  }
}

let lastWarning: string | undefined

function warnOnce(warning: string): void {
  if (warning !== lastWarning) areaLog('discovery').warn(warning)
  lastWarning = warning
}

async function saveInRuntime(runtime: string, ledger: Ledger): Promise<void> {
  await saveLedger(join(runtime, 'ledger.json'), ledger)
  await updateRuntimeSecret(runtime, ledger.newest)
}

/** Keeps everything in the runtime folder. */
async function openTransient({ mesh, runtime }: MeshPaths, secret: Uint8Array, reason: string): Promise<MeshFiles> {
  warnOnce(`mesh '${mesh}' is stored only in ${runtime} and may not survive a reboot: ${reason}`)
  await createRuntimeSecret(runtime, secret)
  const keys = await openPrivateDirectory(join(runtime, 'keys'))
  const ledger = (await readRuntimeLedger(runtime, mesh)) ?? newLedger(mesh, secret)
  return {
    rendezvous: new Rendezvous(runtime, { afterRepair: async () => await createRuntimeSecret(runtime, ledger.newest) }),
    ledger,
    invitations: new InvitationIssuer(mesh, () => ledger.newest, runtime),
    addresses: join(runtime, 'addresses.json'),
    profile: join(runtime, 'profile'),
    termOffset: [join(runtime, 'term-offset')],
    hasMet: [join(runtime, 'has-met')],
    seat: [join(runtime, 'seat')],
    isInvited: false,
    keyFor: (name) => keyStore(keys, name),
    save: () => saveInRuntime(runtime, ledger),
    readSecrets: async () => ((await readRuntimeLedger(runtime, mesh)) ?? ledger).secrets,
  }
}

/** Copies identities and addresses. It replaces and removes nothing, so it is safe to repeat after a crash. */
async function migrate(runtime: string, kept: string): Promise<void> {
  const copy = async (from: string, name: string, mostBytes: number): Promise<void> => {
    const bytes = await readPrivateFile(join(from, name), mostBytes)
    if (bytes !== undefined) await readOrCreate(join(kept, name), () => bytes, mostBytes)
  }
  const keys = join(runtime, 'keys')
  for (const name of await namesIn(keys)) if (name.endsWith('.key')) await copy(keys, name, rendezvousLimits.keyBytes)
  await copy(runtime, 'addresses.json', MAX_ADDRESS_BOOK_BYTES)
}

/** A program that still runs on another host with this state directory recreates its list. */
async function removeLeftovers({ kept, running }: MeshPaths): Promise<void> {
  await clearTemporaryFiles(kept, await readdir(kept))
  for (const name of await readdir(dirname(running))) {
    const folder = join(dirname(running), name)
    if (folder !== running && Date.now() - (await stat(folder)).mtimeMs > STALE_RUNNING_MS)
      await rm(folder, { recursive: true, force: true }).catch(() => {})
  }
}

function keyStore(directory: string, name: string): KeyStore {
  // A name may hold any character, a file name may not.
  const file = join(directory, `${createHash('sha256').update(name).digest('hex')}.key`)
  return {
    path: file,
    load: async () => await readPrivateFile(file, rendezvousLimits.keyBytes),
    store: async (key) => await readOrCreate(file, () => key, rendezvousLimits.keyBytes),
  }
}
