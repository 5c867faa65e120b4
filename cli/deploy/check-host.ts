import { showBytes, showName } from '../kit/output/text.ts'
import { type Finding, ok, problem, warning } from '../kit/views/finding.ts'
import type { ActorVitals, MemberSnapshot } from '../../observe.ts'
import { type DeployStats, hasFullDisk, readDeployStats } from '../../telemetry/deploy-stats.ts'

/** `doctor` warns of a host's disk that has less free space than both of these. @limit Internal, with LOW_DISK_SHARE */
const LOW_DISK_BYTES = 2 ** 30
const LOW_DISK_SHARE = 0.1

/** Judges the disk and the package of a root that takes deployments. */
export function checkHost(root: MemberSnapshot, vitals: ActorVitals): Finding[] {
  const stats = readDeployStats(vitals)
  return stats === undefined ? [] : [...judgeDisk(showName(root), stats), ...judgePackage(showName(root), stats)]
}

function judgeDisk(host: string, stats: DeployStats): Finding[] {
  if (stats.disk === undefined) return []
  const { freeBytes, totalBytes } = stats.disk
  const free = `${showBytes(freeBytes)} of ${showBytes(totalBytes)} free`
  const cure = 'free some space on the disk of its state directory'
  if (hasFullDisk(stats))
    return [problem('disk', `the disk of ${host} is full, with ${free}`, `${cure}; until then, rollouts skip it`)]
  if (freeBytes < LOW_DISK_BYTES && freeBytes < LOW_DISK_SHARE * totalBytes)
    return [warning('disk', `the disk of ${host} has only ${free}`, cure)]
  return [ok('disk', `the disk of ${host} has ${free}`)]
}

function judgePackage(host: string, { isPackageReplaced }: DeployStats): Finding[] {
  if (!isPackageReplaced) return []
  const cure = "restart its root, as with 'sudo greenroom install' there; until then, it takes no deploys"
  return [warning('package', `another build of greenroom or Node was installed on ${host} while its root ran`, cure)]
}
