import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { badOption } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { restamp, type StampedVariables } from '../../deploy/policy/variable-stamps.ts'
import type { Settings, Variables } from '../../deploy/records/deployment.ts'
import type { Deployment } from '../../deploy/status/merged-deployment.ts'
import { whyNotVariables } from '../../deploy/records/shapes.ts'
import type { DeployOptions } from './declare.ts'
import { currentVariables } from '../../deploy/rollout/current-variables.ts'
import { readEnvFile, readEnvFlags } from './read-variables.ts'

/** The variables on a command line. */
export interface GivenVariables {
  readonly values: Variables
  /** Whether the deployment's other variables go. */
  readonly replacesAll: boolean
}

export function givenVariables(
  { env = [], envFile = [] }: DeployOptions['deploy'],
  warn: (message: string) => void,
): GivenVariables {
  const values = [...envFile.flatMap((file) => readEnvFile(file, warn)), ...readEnvFlags(env || [])]
  return { values: merged(values), replacesAll: env === false || envFile.length > 0 }
}

/** The variables of the next release. Those that stay come from a host, so that a new host gets them too. */
export async function chooseVariables(
  given: GivenVariables,
  deployment: Deployment,
  meshView: MeshView,
  { warn, stamp }: { readonly warn: (message: string) => void; readonly stamp: number },
): Promise<StampedVariables & { readonly listed: Settings['variables'] }> {
  const listed = deployment.latest?.settings?.variables
  const before = await currentVariables(deployment, meshView)
  const values = given.replacesAll ? given.values : merged([...before.values, ...given.values])
  const stamps = restamp(before.stamps, given.replacesAll ? 'all' : given.values.map(([name]) => name), stamp)
  const names = values.map(([name]) => name)
  const dropped = listed?.names.filter((name) => !names.includes(name)) ?? []
  if (dropped.length > 0) warn(`${deployment.name} no longer gets ${dropped.join(', ')}`)
  if (values.length === 0) return { values, stamps, listed: undefined }
  if (before.areLatest && isDeepStrictEqual(values, before.values)) return { values, stamps, listed }
  // A hash would let every reader of the list test guesses at a secret.
  return { values, stamps, listed: { id: randomBytes(8).toString('hex'), names } }
}

/** The last value of each name, in the order of the names. */
function merged(variables: Variables): Variables {
  const values = [...new Map(variables)].toSorted(([a], [b]) => (a < b ? -1 : 1))
  const fault = whyNotVariables(values)
  if (fault !== undefined) throw badOption(fault)
  return values
}
