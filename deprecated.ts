// The former public names. Each is a declaration of its own, because editors show `@deprecated` only on those.
// Renamed options and fields are beside their new names.
import type { Confirmations } from './discovery/admission/confirmations.ts'
import type { RotateResult } from './discovery/admission/rotate-secret.ts'
import type { Leadership } from './discovery/arbiter/leadership.ts'
import { groupMembers, type GroupMembership, joinGroup, watchGroup } from './discovery/lookup/groups.ts'
import type { LeadershipSnapshot } from './discovery/shell/snapshot.ts'
import type { RevokeResult } from './features/grant-admin/grant-options.ts'
import type { ActionOutcome, UnresponsiveActor } from './features/observer/mesh-observer.ts'
import type { ActorEventData, Operator, OperatorAction } from './node/actor/actor-events.ts'
import type { PendingWait } from './nursery/events/actor-tree.ts'
import type { ShutdownStep } from './nursery/events/report.ts'
import type { RestartRecord } from './nursery/events/restart-record.ts'
import type { PlacementTarget } from './nursery/placement/host-choice.ts'
import type { RestartPolicy } from './nursery/supervision/restart-policy.ts'
import { type ResidentRoot, residentRootOf, runResidentRoot } from './startup/root/resident-root.ts'
import type { PatternStats, PoolStats, ServiceStats, TopicStats } from './telemetry/pattern-stats.ts'

/** @deprecated Use {@link joinGroup}. */
export const join: typeof joinGroup = joinGroup
/** @deprecated Use {@link groupMembers}. */
export const members: typeof groupMembers = groupMembers
/** @deprecated Use {@link watchGroup}. */
export const watchMembers: typeof watchGroup = watchGroup
/** @deprecated Use {@link residentRootOf}. */
export const hostPeerOf: typeof residentRootOf = residentRootOf
/** @deprecated Use {@link runResidentRoot}. */
export const runHostPeer: typeof runResidentRoot = runResidentRoot

/** @deprecated Use {@link GroupMembership}. */
export type Membership = GroupMembership
/** @deprecated Use {@link Leadership}. */
export type Office = Leadership
/** @deprecated Use {@link LeadershipSnapshot}. */
export type ReignSnapshot = LeadershipSnapshot
/** @deprecated Use {@link OperatorAction}. */
export type Act = OperatorAction
/** @deprecated Use {@link Operator}. */
export type Actant = Operator
/** @deprecated Use {@link ActorEventData}. */
export type ActorFact = ActorEventData
/** @deprecated Use {@link ActionOutcome}. */
export type ActOutcome = ActionOutcome
/** @deprecated Use {@link UnresponsiveActor}. */
export type Silence = UnresponsiveActor
/** @deprecated Use {@link ShutdownStep}. */
export type Step = ShutdownStep
/** @deprecated Use {@link RestartRecord}. */
export type Restarted = RestartRecord
/** @deprecated Use {@link RestartRecord}. */
export type LastRestart = RestartRecord
/** @deprecated Use {@link PendingWait}. */
export type Wait = PendingWait
/** @deprecated Use {@link RestartPolicy}. */
export type Restart = RestartPolicy
/** @deprecated Use {@link PlacementTarget}. */
export type HostChoice = PlacementTarget
/** @deprecated Use {@link ResidentRoot}. */
export type HostPeer = ResidentRoot
/** @deprecated Use {@link PatternStats}. */
export type PatternFigures = PatternStats
/** @deprecated Use {@link PoolStats}. */
export type PoolFigures = PoolStats
/** @deprecated Use {@link ServiceStats}. */
export type ServiceFigures = ServiceStats
/** @deprecated Use {@link TopicStats}. */
export type TopicFigures = TopicStats

// These lack the new fields, so programs that construct them still compile.

/** @deprecated Use {@link Confirmations}. */
export type Telling = Pick<Confirmations, 'told' | 'untold'>
/** @deprecated Use {@link RotateResult}. */
export type RotatedSecret = Pick<RotateResult, 'told' | 'untold' | 'epoch' | 'until'>
/** @deprecated Use {@link RevokeResult}. */
export type RevokedGrants = Pick<RevokeResult, 'revoked'>
