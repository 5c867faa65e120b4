// What a host stores about a deployment, and what it tells others.
import type { InstanceStatus } from './instance-status.ts'
import type { HostRef, Plan, Rollout } from '../policy/plan.ts'

/** Default `--start-timeout`. @limit Option */
export const DEPLOYED_START_MS = 60_000

/** `--release-command` is ended after this long, which fails the deploy. @limit Deployments */
export const RELEASE_COMMAND_MS = 3_600_000

/** Environment variables. Their values are secret, so they are kept apart from a release. */
export type Variables = readonly (readonly [name: string, value: string])[]

/** Flags of `deploy` that a release keeps. */
export interface Settings {
  readonly command?: string | undefined
  readonly port?: number | undefined
  readonly health?: string | undefined
  /** The scheme and host, if `--health` was a whole URL. */
  readonly healthOrigin?: string | undefined
  /** The names under which `greenroom proxy` serves its port. */
  readonly domains?: readonly string[] | undefined
  /** As the user wrote it. */
  readonly releaseCommand?: string | undefined
  /** Folders below the project's root. It is empty after `--no-assets`. */
  readonly assets?: readonly string[] | undefined
  readonly instances?: number | undefined
  readonly memoryMb?: number | undefined
  readonly startMs?: number | undefined
  /** Paths below the project's root. */
  readonly persist?: readonly string[] | undefined
  /** The paths whose written files a deploy may delete, unless they are persisted. `.` stands for all. */
  readonly discard?: readonly string[] | undefined
  /** Relative to the project's root. Later deploys do not send these files either. */
  readonly envFiles?: readonly string[] | undefined
  /** The id is random, and changes with any value. */
  readonly variables?: { readonly id: string; readonly names: readonly string[] } | undefined
}

/** The settings that outlast a failed deploy and a rollback, because the next deploy could lose data without them. */
type LastingSettings = Pick<Settings, 'releaseCommand' | 'persist' | 'discard'>

/** A folder's start script, in parts for the shell. */
export interface Start {
  /** As the user wrote it. */
  readonly script: string
  /** Runs once on a host, before the instances. */
  readonly before?: string | undefined
  /** The same, but it goes on after a command has failed. Only set if there are several. */
  readonly lenientBefore?: string | undefined
  /** Runs once for the release, on the first host. */
  readonly release?: string | undefined
  /** Sets each instance's variables and working directory. */
  readonly setup?: string | undefined
  readonly run: string
  /** Whether `run` is one command, which can replace the shell and so share its port. */
  readonly isSimple: boolean
}

/** A version of the code, with the settings that it runs with. */
export interface Release {
  /** Random, and the same on all hosts of one rollout. Their versions differ if their platforms do. */
  readonly id: string
  /** The serial of the rollout that made it current. A rollback raises it only for its target. */
  readonly serial: number
  /** Set by a rollback: the serial of the deploy that the release came from. */
  readonly origin?: number | undefined
  /** The id of the version in the host's store. */
  readonly version: string
  /** The path of the module, or of a folder's package.json, below the version's tree. */
  readonly entry: string
  /** The project's root below that tree, unless it is the tree itself. */
  readonly root?: string | undefined
  /** Set for a folder. */
  readonly start?: Start | undefined
  /** What a folder has not sent, to explain errors. */
  readonly leftOut?: readonly { readonly path: string; readonly why: string }[] | undefined
  /** The module's package name and its path in that package, which all checkouts share. */
  readonly source?: string | undefined
  /** The project folder that it came from, as a file URL that ends in a slash. */
  readonly project: string
  /** The sender's versions of greenroom and Node, for errors. */
  readonly sentWith?: string | undefined
  readonly groups: readonly string[]
  /** Names an exposed function that runs as the actor's task. */
  readonly main?: string | undefined
  readonly drainMs: number
  readonly stopFirst: boolean
  readonly settings?: Settings | undefined
  /** The rollout that last made it current, as far as its host knows. */
  readonly rollout: Rollout
  /** Who deployed it. */
  readonly by: string
  /** Milliseconds since the epoch, on the host's clock. */
  readonly at: number
}

/** What every record and order says. */
export interface Change {
  readonly name: string
  /** Shows conflicts between commands: each one has a serial above all that it saw. */
  readonly serial: number
  /** All hosts that should run it, as of that change. */
  readonly hosts: readonly HostRef[]
  /** In an order, only what that adds to the plan. */
  readonly plan: Plan
}

/** A release as a command chooses it. Its order adds the rollout, and its host who deployed it and when. */
export type Ordered = Omit<Release, 'by' | 'at' | 'rollout'>

export interface DeployOrder extends Change {
  readonly release: Omit<Release, 'by' | 'at'>
  /** The values for the release, unless the host has recorded them. */
  readonly variables?: Variables | undefined
  /** Whether the host checks the open runs of workflows. */
  readonly checksRuns: boolean
  /** Whether the host refuses a change that would hide written files or lose requests. A rollback goes on. */
  readonly refusesLoss?: boolean | undefined
}

export interface DeployOutcome {
  /** False if the host ran that release already. */
  readonly hasStarted: boolean
  /** What the user should know, such as files that stay behind. */
  readonly notes: readonly string[]
}

/** What a host reports of an order with a release command. */
export type DeployProgress =
  /** The command's output. The lines that were `skipped` came before these, and faster than they could be sent. */
  | { readonly type: 'output'; readonly lines: readonly string[]; readonly skipped: number }
  /** The command has succeeded, and the instances start. */
  | { readonly type: 'ran' }
  | ({ readonly type: 'done' } & DeployOutcome)

export interface UndeployOrder extends Change {
  /** `update` changes only the list of hosts. The last release also sends `remember`, which means `remove`. */
  readonly action: 'remove' | 'remember' | 'update'
}

/** One host's record of a deployment. */
export interface DeploymentRecord extends Change {
  /** Missing if the host does not run the deployment. */
  readonly current?: Release | undefined
  /** The release that a rollback returns to. */
  readonly previous?: Release | undefined
  /** The other releases that the host keeps. */
  readonly others?: readonly Release[] | undefined
  /** The last deploy with such settings that this host has begun. It may have failed. */
  readonly attempt?: (LastingSettings & { readonly serial: number }) | undefined
}

/** A record as it is on the disk. */
export interface StoredRecord extends DeploymentRecord {
  /** The values of its releases' variables. No list includes them. */
  readonly secrets?: readonly { readonly id: string; readonly variables: Variables }[] | undefined
}

/** `unreadable`: the record is corrupt or from a newer release, so only the name is known. */
export const HOST_STATES = ['running', 'starting', 'restarting', 'undeployed', 'unreadable'] as const

export const ACTIVITIES = ['deploying', 'on trial', 'catching up', 'reverting', 'retiring', 'copying'] as const

/** What a host is doing about a deployment. `copying`: it fetches a release that it need not run now. */
export interface Activity {
  readonly type: (typeof ACTIVITIES)[number]
  /** The version that it is heading for. */
  readonly version?: string | undefined
  /** Set while a command works on the host: its rollout, and the hosts of its order. */
  readonly rollout?: Rollout | undefined
  readonly hosts?: readonly HostRef[] | undefined
  /** What is left of its own trial time. */
  readonly leftMs?: number | undefined
  /** Why the last attempt has failed. */
  readonly problem?: string | undefined
}

/** A deployment as its host reports it. */
export interface DeploymentStatus extends DeploymentRecord {
  readonly state: (typeof HOST_STATES)[number]
  /** The instances that serve. Absent until the host begins to start them. */
  readonly ready?: number | undefined
  readonly health?: readonly InstanceStatus[] | undefined
  readonly activity?: Activity | undefined
  /** The IP address that `--port` is bound to, while the root holds it. */
  readonly boundTo?: string | undefined
  /** With a domain: the host's `--proxy-address`, and its root's multiaddrs. */
  readonly forProxy?: { readonly named?: string | undefined; readonly listening: readonly string[] } | undefined
  /** The peer id of a deployed file's first running actor. */
  readonly actor?: string | undefined
  /** Since this release was last started by a deploy or by the root. */
  readonly restarts: number
  /** Why it last failed, also if it runs again, or why its record is unreadable. */
  readonly problem?: string | undefined
}

/** A release as one host sends it to another. */
export interface SentRelease {
  readonly release: Release
  readonly variables: Variables
}

/** Whether two releases run the same code in the same way. */
export function runsAlike(a: Ordered, b: Ordered): boolean {
  return runKey(a) === runKey(b)
}

/** Equal for releases that run alike. It is part of a working copy's name, so that of a stored release must not change. */
export function runKey({ version, entry, start, groups, main, drainMs, settings = {} }: Ordered): string {
  const { port, health, instances, memoryMb, startMs, persist, variables } = settings
  const additions = [
    settings.releaseCommand,
    settings.assets?.join() || undefined,
    settings.healthOrigin,
    start?.lenientBefore,
  ]
  const code = [version, entry, main, start?.before, start?.setup, start?.run]
  return JSON.stringify([
    code,
    groups.toSorted(),
    drainMs,
    port,
    health,
    instances,
    memoryMb,
    startMs,
    persist,
    variables?.id,
    ...(additions.some((one) => one !== undefined) ? additions : []),
    ...(settings.domains === undefined ? [] : [settings.domains]),
  ])
}

/** The same code and settings with other variables, as a release of its own. */
export function withVariableList<T extends Ordered>(release: T, id: string, listed: Settings['variables']): T {
  const variables = listed?.names.length === 0 ? undefined : listed
  return { ...release, id, settings: { ...release.settings, variables } }
}

/** The current and the previous release. Only these have working copies. */
export function readyReleasesOf(record: DeploymentRecord | undefined): Release[] {
  return [record?.current, record?.previous].filter((release) => release !== undefined)
}

export function releasesOf(record: DeploymentRecord | undefined): Release[] {
  return [...readyReleasesOf(record), ...(record?.others ?? [])]
}
