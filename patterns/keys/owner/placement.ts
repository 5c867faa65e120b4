// Proposes an owner for each shard, by rendezvous hashing. The claim decides.
import { compareAge } from '../../../discovery/core/registry/version.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { hashText, highestScore } from '../../service/balancer.ts'
import type { Report } from '../kind/messages.ts'

export interface Candidate {
  readonly id: string
  readonly version: number
  readonly hash: number
}

interface Reported {
  readonly record: Pick<ActorRecord, 'peerId' | 'inc'>
  readonly report: Pick<Report, 'label' | 'status' | 'version'> | null | undefined
}

/** The hash is that of the label, so an owner that restarts gets the same shards. A younger namesake adds its id. */
export function candidatesAmong(owners: readonly Reported[]): Candidate[] {
  const labels = new Set<string>()
  const candidates: Candidate[] = []
  for (const { record, report } of owners.toSorted((a, b) => compareAge(a.record, b.record))) {
    if (report?.status !== 'ready') continue
    const { label, version } = report
    candidates.push({ id: record.peerId, version, hash: hashText(labels.has(label) ? label + record.peerId : label) })
    labels.add(label)
  }
  return candidates
}

/** @param version that of the shard's last holder. Older code gets the shard only if there is no other. */
export function proposeOwner(candidates: readonly Candidate[], shard: string, version: number): Candidate | undefined {
  const able = candidates.filter((candidate) => candidate.version >= version)
  return highestScore(able.length > 0 ? able : candidates, shard)
}
