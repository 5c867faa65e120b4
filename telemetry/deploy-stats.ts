import * as v from '../node/input/shapes.ts'

/** A disk with less free space counts as full. @limit Internal */
const FULL_DISK_BYTES = 4 * 2 ** 20

export const INSTANCE_STATES = ['running', 'unhealthy', 'starting', 'restarting'] as const

/** What a root with `allowCode` reports of itself. */
export interface DeployStats {
  /** The disk of its state directory. Absent if the system does not say. */
  readonly disk?: { readonly freeBytes: number; readonly totalBytes: number } | undefined
  /** Whether another build of greenroom was installed over the one that it runs. */
  readonly isPackageReplaced: boolean
  /** Those that it runs or has reverted. */
  readonly deployments: readonly {
    readonly name: string
    /** The number and the short version of the release that it runs, if any. */
    readonly release?: { readonly number: number; readonly version: string } | undefined
    /** The state of each instance. */
    readonly instances: readonly (typeof INSTANCE_STATES)[number][]
    /** How often it has gone back after a failed trial, since the root started. */
    readonly reverts: number
  }[]
}

const DEPLOYMENT = v.object({
  name: v.text(1, 512),
  release: v.optional(v.object({ number: v.count, version: v.text(1, 64) })),
  instances: v.list(v.oneOf(...INSTANCE_STATES)),
  reverts: v.count,
})

const STATS = v.object({
  disk: v.optional(v.object({ freeBytes: v.between(0, Infinity), totalBytes: v.between(0, Infinity) })),
  isPackageReplaced: v.boolean,
  deployments: v.list(DEPLOYMENT),
})

/** Reads them from a peer's vitals. Undefined if it has none, or if they have another shape. */
export function readDeployStats({ deploy }: { readonly deploy?: unknown }): DeployStats | undefined {
  return deploy === undefined ? undefined : v.tryRead(STATS, deploy)
}

export function hasFullDisk(stats: DeployStats | undefined): boolean {
  return stats?.disk !== undefined && stats.disk.freeBytes < FULL_DISK_BYTES
}
