import * as option from '../node/input/option-types.ts'
import { defineBuiltin, orElse, returns, unchecked } from '../rpc/functions/define-builtin.ts'
import type {
  DeploymentStatus,
  DeployOrder,
  DeployOutcome,
  DeployProgress,
  SentRelease,
  UndeployOrder,
  Variables,
} from './records/deployment.ts'
import type { ExecEvent, ExecRequest } from './records/exec-request.ts'
import type { Unready } from './records/unready.ts'
import type { Plan, Verdict } from './policy/plan.ts'
import type { ProxyReport } from './proxy/proxy-report.ts'

/** A root's deployment records, each with the state of its instances. Empty without `allowCode`. */
export const DEPLOYMENTS = defineBuiltin({
  name: 'deployments',
  needs: 'see',
  args: [['name?', orElse(option.string(512))]],
  result: returns<readonly DeploymentStatus[]>(),
})

/** The deployments that a root has not served since it started. Empty once it is ready, and without `allowCode`. */
export const UNREADY_DEPLOYMENTS = defineBuiltin({
  name: 'unreadyDeployments',
  needs: 'see',
  args: [],
  result: returns<readonly Unready[]>(),
})

/**
 * Starts a stored version, records it, and drains the one that it replaces, unless the same release runs already. A
 * cancel before the new instances are ready leaves the old ones. Fails with `DEPLOY_CONFLICT` unless the order's serial
 * is above the record's, and with `DEPLOY_FAILED` if an instance does not start. A new start script or new variables
 * also need `code`.
 */
export const DEPLOY_RELEASE = defineBuiltin({
  name: 'deployRelease',
  needs: 'deploy',
  args: [
    ['order', unchecked<DeployOrder>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<DeployOutcome>(),
})

/**
 * Like `deployRelease`, but it first runs the release's command, and streams its output. If that fails, nothing changes.
 *
 * @needs `deploy` and `code`
 */
export const DEPLOY_WITH_COMMAND = defineBuiltin({
  name: 'deployWithCommand',
  kind: 'stream',
  needs: () => ['deploy', 'code'],
  args: [
    ['order', unchecked<DeployOrder>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<DeployProgress>(),
})

/**
 * Replaces a deployment's instances by new ones of the same release. Returns notes for the user. The last release probes a
 * host with it, without a name.
 */
export const RESTART_DEPLOYMENT = defineBuiltin({
  name: 'restartDeployment',
  needs: 'deploy',
  args: [
    ['name?', orElse(option.string(512))],
    ['as?', unchecked<string>()],
  ],
  result: returns<readonly string[]>(),
})

/**
 * Runs a command in a deployment's current release, until it exits or the call ends. Each of the `interrupts` is a SIGINT.
 *
 * @needs `deploy` and `code`
 */
export const EXEC_IN_DEPLOYMENT = defineBuiltin({
  name: 'execInDeployment',
  kind: 'stream',
  needs: () => ['deploy', 'code'],
  args: [
    ['name', option.string(512)],
    ['request', unchecked<ExecRequest>()],
    ['input', unchecked<AsyncIterable<Uint8Array>>()],
    ['interrupts', unchecked<AsyncIterable<true>>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<ExecEvent>(),
})

/**
 * The values of a recorded release's variables, which shipped code could read from the disk anyway. The last release
 * probes a host with it, without arguments.
 */
export const DEPLOYMENT_VARIABLES = defineBuiltin({
  name: 'deploymentVariables',
  needs: 'code',
  args: [
    ['name?', orElse(option.string(512), '')],
    ['id?', orElse(option.string(512))],
  ],
  result: returns<Variables>(),
})

/** Removes a deployment and drains it, or only updates the record's list of hosts. Returns notes for the user. */
export const UNDEPLOY = defineBuiltin({
  name: 'undeploy',
  needs: 'deploy',
  args: [
    ['order', unchecked<UndeployOrder>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<readonly string[]>(),
})

export type TrialCheck = 'poll' | 'health' | 'close'

/**
 * Says how a rollout's trial stands on this host, and shows the host that its command lives. With `health`, the host first
 * checks its instances. `close` does so too, and later crashes do not count.
 */
export const CHECK_TRIAL = defineBuiltin({
  name: 'checkTrial',
  needs: 'deploy',
  args: [
    ['name', option.string(512)],
    ['rollout', option.string(1_024)],
    ['check', option.oneOf<TrialCheck>(['poll', 'health', 'close'])],
  ],
  result: returns<Verdict>(),
})

/** Merges plans of deployments into the host's own. `digest` is the sender's, if the host now has all that it covers. */
export const MERGE_PLANS = defineBuiltin({
  name: 'mergePlans',
  needs: 'deploy',
  args: [
    ['plans', unchecked<readonly Plan[]>()],
    ['digest?', orElse(option.string(64))],
  ],
  result: returns<void>(),
})

/** Calls the caller's `mergePlans` with the plans whose digests are not in `known`. So each side checks the other's rights. */
export const SEND_PLANS = defineBuiltin({
  name: 'sendPlans',
  needs: 'see',
  args: [['known', option.list(option.string(64), 65_536)]],
  result: returns<void>(),
})

/** Uploads a kept release's code to the caller, and returns the release with its variables. Nothing if the host lacks it. */
export const SEND_RELEASE = defineBuiltin({
  name: 'sendRelease',
  needs: 'code',
  args: [
    ['name', option.string(512)],
    ['release', option.string(512)],
  ],
  result: returns<SentRelease | undefined>(),
})

/** Returns when the host has done what its plan asks, or fails with the reason. With `release`, it only fetches that from a peer. */
export const CATCH_UP = defineBuiltin({
  name: 'catchUp',
  needs: 'deploy',
  args: [
    ['name', option.string(512)],
    ['release?', orElse(option.string(512))],
  ],
  result: returns<void>(),
})

/**
 * Gives a host a proxy's `{ id, name, ageMs, domains }`, which replaces its last. Each domain is `{ domain, deployment, served,
 * fault?: { code, why } }`. Commands only print it.
 *
 * @needs membership and `see`
 */
export const REPORT_PROXY = defineBuiltin({
  name: 'reportProxy',
  needs: () => ['membership', 'see'],
  args: [['report', unchecked<ProxyReport>()]],
  result: returns<void>(),
})

/** The last report of each proxy, with its present `ageMs`. Empty without `allowCode`. */
export const PROXY_REPORTS = defineBuiltin({
  name: 'proxyReports',
  needs: 'see',
  args: [],
  result: returns<readonly ProxyReport[]>(),
})

/** Makes a deployed actor free its garbage, before its root judges its memory. */
export const COLLECT_GARBAGE = defineBuiltin({
  name: 'collectGarbage',
  needs: 'own tree',
  args: [],
  result: returns<void>(),
})

export interface DeployedStart {
  /** The deployed file. */
  readonly url: string
  readonly main: string | undefined
  /** How long the actor may take to get ready. */
  readonly startMs: number
}

/** The `setUp` of a deployed actor. Begins its main function, joins the groups, and returns when the actor is ready. */
export const SET_UP_DEPLOYED = defineBuiltin({
  name: 'setUpDeployed',
  needs: 'own tree',
  args: [
    ['label', unchecked<string>()],
    ['groups', unchecked<readonly string[]>()],
    // It is read only if the caller is the actor's own root.
    ['start', (start) => start as DeployedStart],
  ],
  result: returns<readonly string[]>(),
})

/** Returns the name of the deployed folder that this actor belongs to, or null. */
export const DEPLOYMENT_NAME = defineBuiltin({
  name: 'deploymentName',
  needs: 'membership or see',
  args: [],
  result: returns<string | null>(),
})

/**
 * Returns why this replica's check of the open runs was incomplete when it started, or null.
 *
 * @needs membership, and `see` unless the caller is its host
 */
export const TRIAL_WARNING = defineBuiltin({
  name: 'trialWarning',
  needs: 'membership',
  args: [],
  result: returns<string | null>(),
})

export interface OpenRuns {
  readonly count: number
}

/**
 * Returns the `{ count }` of a workflow's open runs. An entity has none.
 *
 * @needs membership, and `see` unless the caller is its host
 */
export const OPEN_RUNS = defineBuiltin({
  name: 'openRuns',
  needs: 'membership',
  args: [['kind', option.string(64)]],
  result: returns<OpenRuns>(),
})
