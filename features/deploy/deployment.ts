// What a host stores about a deployment, and what it tells others.

/** A root with `allowCode`. */
export interface HostRef {
  readonly name: string
  readonly id: string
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
  /** The module's path below the version's tree. */
  readonly entry: string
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
  /** Who deployed it. */
  readonly by: string
  /** Milliseconds since the epoch, on the host's clock. Only for display. */
  readonly at: number
}

/** What every record and order says. */
export interface Change {
  readonly name: string
  /** Orders changes without clocks: each one has a serial above all that its command saw. */
  readonly serial: number
  /** All hosts that should run it, as of that change. */
  readonly hosts: readonly HostRef[]
}

export interface DeployOrder extends Change {
  readonly release: Omit<Release, 'by' | 'at'>
}

export interface UndeployOrder extends Change {
  /** `update` changes only the list of hosts. `remember` stops the actor, and keeps the serial for hosts that are away. */
  readonly action: 'remove' | 'remember' | 'update'
}

/** One host's record of a deployment. */
export interface DeploymentRecord extends Change {
  /** Missing after an undeploy that another host has missed. */
  readonly current?: Release | undefined
  readonly previous?: Release | undefined
}

/** `unreadable`: the record is corrupt or from a newer release, so only the name is known. */
export const HOST_STATES = ['running', 'starting', 'restarting', 'undeployed', 'unreadable'] as const

/** A deployment as its host reports it. */
export interface DeploymentStatus extends DeploymentRecord {
  readonly state: (typeof HOST_STATES)[number]
  /** The actor's peer id, while it runs. */
  readonly actor?: string | undefined
  /** Since this release was last started by a deploy or by the root. */
  readonly restarts: number
  /** Why it last failed, also if it runs again, or why its record is unreadable. */
  readonly problem?: string | undefined
}

/** The release that a host keeps as the previous one. A rollback keeps none, so no repetition can undo it. */
export function previousAfter(before: DeploymentRecord | undefined, next: Release): Release | undefined {
  if (next.origin !== undefined || before?.current === undefined) return undefined
  return runsAlike(before.current, next) ? before.previous : before.current
}

/** Whether two releases run the same code in the same way. */
export function runsAlike(a: Release, b: Release): boolean {
  const key = ({ version, entry, groups, main, drainMs }: Release): string =>
    JSON.stringify([version, entry, groups.toSorted(), main, drainMs])
  return key(a) === key(b)
}
