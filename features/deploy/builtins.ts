import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { DeploymentStatus, DeployOrder, UndeployOrder } from './deployment.ts'

/** A root's deployment records, each with the state of its actor. Empty without `allowCode`. */
export const DEPLOYMENTS = defineBuiltin({
  name: 'deployments',
  needs: 'see',
  args: [],
  result: returns<readonly DeploymentStatus[]>(),
})

/**
 * Starts a stored version, records it, and drains the one that it replaces. Returns false if the same release runs
 * already. A cancel before the new actor is ready leaves the old one. Fails with `DEPLOY_CONFLICT` unless the order's
 * serial is above the record's, and with `DEPLOY_FAILED` if the actor does not start.
 */
export const DEPLOY = defineBuiltin({
  name: 'deploy',
  needs: 'deploy',
  args: [
    ['order', unchecked<DeployOrder>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<boolean>(),
})

/** Removes a deployment and drains its actor, or only updates the record's list of hosts. */
export const UNDEPLOY = defineBuiltin({
  name: 'undeploy',
  needs: 'deploy',
  args: [
    ['order', unchecked<UndeployOrder>()],
    ['as?', unchecked<string>()],
  ],
})

/** The `setUp` of a deployed actor. Begins `main`, and joins the groups once the actor has lived for a second. */
export const SET_UP_DEPLOYED = defineBuiltin({
  name: 'setUpDeployed',
  needs: 'own tree',
  args: [
    ['label', unchecked<string>()],
    ['groups', unchecked<readonly string[]>()],
    ['main?', (main) => (typeof main === 'string' ? main : undefined)],
  ],
  result: returns<readonly string[]>(),
})
