import { statfs } from 'node:fs/promises'
import type { DeployStats } from '../../telemetry/deploy-stats.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { ownPackage } from '../runtime/own-package.ts'

/** What a host adds to its vitals. @param revertsOf counts those of one deployment */
export async function hostStats(deployer: Deployer, revertsOf: (name: string) => number): Promise<DeployStats> {
  const disk = await readDisk(deployer.store.folder)
  const deployments = deployer.records
    .names()
    .map((name) => ({ name, ...runningStats(deployer, name), reverts: revertsOf(name) }))
    .filter(({ release, reverts }) => release !== undefined || reverts > 0)
  return { disk, isPackageReplaced: ownPackage.isReplaced(), deployments }
}

function runningStats(
  deployer: Deployer,
  name: string,
): Pick<DeployStats['deployments'][number], 'release' | 'instances'> {
  const { current, health } = deployer.status(name)
  if (current === undefined) return { instances: [] }
  const release = { number: current.rollout?.serial ?? current.serial, version: shortVersion(current.version) }
  const unstarted = Array.from({ length: current.settings?.instances ?? 1 }, () => 'starting' as const)
  return { release, instances: health?.map(({ state }) => state) ?? unstarted }
}

async function readDisk(folder: string): Promise<DeployStats['disk']> {
  try {
    const { bavail, blocks, bsize } = await statfs(folder)
    // Some network file systems report no size at all.
    return blocks === 0 ? undefined : { freeBytes: bavail * bsize, totalBytes: blocks * bsize }
  } catch {
    // The other vitals are still of use.
    return undefined
  }
}
