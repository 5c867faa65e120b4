import { randomUUID } from 'node:crypto'
import { mkdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { saveLedger } from '../discovery/admission/ledger-file.ts'
import type { Ledger } from '../discovery/admission/ledger.ts'
import { foundMembership, readMembership } from '../discovery/admission/membership.ts'
import { meshPaths } from '../discovery/admission/mesh-paths.ts'
import { GreenroomError } from '../node/errors/errors.ts'
import { SCOPE_VARIABLES } from '../node/input/environment.ts'
import { BASE_SCOPE, CancelScope } from '../node/scopes/cancel-scope.ts'
import type { RootConfig } from '../startup/root/root-config.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'

/** A developer's own settings must not lead a test to a real mesh. */
const HIDDEN_VARIABLES = {
  GREENROOM_MESH: '',
  GREENROOM_JOIN: '',
  GREENROOM_SECRET_FILE: '',
  GREENROOM_QUORUM: '',
  GREENROOM_DEBUG: '',
  GREENROOM_STORE: '',
}

/** A simulated machine. Code in its scope, and the actors that such code starts, see its environment variables. */
export interface TestMachine {
  /** Never cancelled. */
  readonly scope: CancelScope
  readonly folder: string
  /** It stays the same, so that invitations survive a restart of the gateway. */
  readonly gatewayAddress: string
  /** The names of the running roots with a kept identity. */
  readonly kept: Set<string>
}

/** The simulated machines of one test mesh. Their files are in one temporary folder, which is created at first use. */
export class TestMachines {
  readonly #folder = join(tmpdir(), `greenroom-mesh-${randomUUID()}`)
  readonly #byName = new Map<string, TestMachine>()
  #created: Promise<void> | undefined

  get(name: string): TestMachine {
    // A name may hold any character, a file name may not.
    return this.#byName.getOrInsertComputed(name, () => createMachine(join(this.#folder, String(this.#byName.size))))
  }

  /** Starts a root on a machine. @throws GreenroomError `IDENTITY_IN_USE` */
  async boot(machine: TestMachine, config: RootConfig, start: () => Promise<ActorRuntime>): Promise<ActorRuntime> {
    this.#created ??= mkdir(this.#folder, { mode: 0o700 })
    await this.#created
    await mkdir(machine.folder, { recursive: true, mode: 0o700 })
    if (!config.keepsIdentity) return await machine.scope.run(start)
    // The rendezvous notices a second use only in another process.
    const { name } = config.actor
    if (machine.kept.has(name))
      throw new GreenroomError('IDENTITY_IN_USE', `'${name}' is already running with its kept identity: stop it first`)
    machine.kept.add(name)
    try {
      const runtime = await machine.scope.run(start)
      runtime.atEnd(() => void machine.kept.delete(name))
      return runtime
    } catch (error) {
      machine.kept.delete(name)
      throw error
    }
  }

  async remove(): Promise<void> {
    if (this.#created !== undefined) await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }
}

function createMachine(folder: string): TestMachine {
  const scope = new CancelScope()
  scope.set(BASE_SCOPE, scope)
  scope.set(SCOPE_VARIABLES, { ...HIDDEN_VARIABLES, XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: join(folder, 'state') })
  return { scope, folder, gatewayAddress: `/memory/${randomUUID()}`, kept: new Set() }
}

/** Gives the current machine the secret and bans of a mesh, as an invitation would. A member keeps its own. */
export async function copyMembership(ledger: Ledger): Promise<void> {
  const paths = meshPaths(ledger.mesh)
  if ((await readMembership(paths)) !== undefined) return
  await foundMembership(paths, ledger.newest)
  await saveLedger(paths.ledger, ledger)
}
