// Makes the release that a command would have made, had it seen the newer variables of another. It is pure.
import { hash } from 'node:crypto'
import { type Release, type SentRelease, type StoredRecord, withVariableList } from '../records/deployment.ts'
import { rolloutChange } from './changes.ts'
import { releaseFor, withCopy, withPlan } from './next-record.ts'
import type { Host } from './placement.ts'
import type { Rollout } from './plan.ts'
import { changedNames, mergeVariables } from './variable-stamps.ts'

/**
 * The record with one more rollout: the code and settings of `newest`, with the variables that are newer in `other`.
 * Each host that has both releases makes the same one, so they need not agree on who does it.
 */
export function withMergedVariables(record: StoredRecord, newest: Rollout, other: Rollout, self: Host): StoredRecord {
  const [own, theirs] = [releaseFor(record, newest)!, releaseFor(record, other)!]
  const { values, stamps } = mergeVariables(
    { values: own.variables, stamps: newest.variableStamps! },
    { values: theirs.variables, stamps: other.variableStamps! },
  )
  const id = derivedId(newest.id, other.id)
  const isSame = changedNames(own.variables, values).length === 0
  const release: Release = isSame
    ? own.release
    : withVariableList(own.release, id, { id, names: values.map(([name]) => name) })
  const serial = Math.max(newest.serial, other.serial) + 1
  const when = { stamp: newest.stamp + 1, serial }
  const rollout: Rollout = { ...newest, ...when, id, release: release.id, variableStamps: stamps }
  const sent: SentRelease = { release: { ...release, serial, rollout }, variables: values }
  const planned = withPlan(record, rolloutChange(record.name, rollout), self)
  return isSame ? planned : withCopy(planned, sent, self)
}

/** An id that depends only on other ids, and so tells nothing about a value. */
export function derivedId(...ids: readonly string[]): string {
  return hash('sha256', JSON.stringify(ids)).slice(0, 16)
}
