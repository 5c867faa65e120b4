// Runs in a deployed folder's own copy of greenroom, which may be of another release than its host.
import type { ProfileName } from '../../discovery/records/profile.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'

/** The variable that holds the {@link DeployedDefaults}, as JSON. */
export const DEFAULTS_VARIABLE = 'GREENROOM_DEPLOYMENT'

/** The variable that names the variables whose values a deployment's actors hide. A deployed file has it too. */
export const HIDDEN_VARIABLE = 'GREENROOM_HIDDEN'

/** Options of `run` and `joinMesh`, and the root that has chosen them. */
export interface DeployedDefaults {
  readonly host: ActorRef
  readonly mesh: string
  readonly name: string
  readonly groups: readonly string[]
  readonly version: string
  readonly drainMs: number
  readonly profile: ProfileName
  readonly grants: 'open' | 'required'
  readonly history: boolean
}

/** What the host has chosen for a root in a deployed folder. Undefined elsewhere, and for a root in another mesh. */
export function deployedDefaults(mesh: string | undefined = readEnv('GREENROOM_MESH')): DeployedDefaults | undefined {
  const json = process.env[DEFAULTS_VARIABLE]
  if (json === undefined) return undefined
  const defaults = JSON.parse(json) as DeployedDefaults
  return defaults.mesh === mesh ? defaults : undefined
}
