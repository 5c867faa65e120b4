import { defineBuiltin, returns } from '../../rpc/functions/define-builtin.ts'
import type { DeploymentStatus } from './deployment.ts'

/** A root's deployment records, each with the state of its actor. Empty without `allowCode`. */
export const DEPLOYMENTS = defineBuiltin({
  name: 'deployments',
  needs: 'see',
  args: [],
  result: returns<readonly DeploymentStatus[]>(),
})
