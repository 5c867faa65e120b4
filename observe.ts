// greenroom/observe: for tools that inspect a mesh.
// The main entry checks the Node version and the launcher, and registers the error classes.
import './index.ts'

// # Observing
// Logs, trees, vitals and events of running actors. See docs/operations/observing.md.
export { getConsoleLog, type Log, type LogLevel } from './node/actor/log.ts'
export type { LogLine } from './node/actor/log-buffer.ts'
export { setLogLevel, type LogLevelOptions } from './features/observer/set-log-level.ts'
export { breakpoint } from './features/debug/breakpoint.ts'
export { discovery } from './discovery/lookup/inspect.ts'
export { describeTree, type TreeOptions } from './nursery/inspect/describe-tree.ts'
export { readVitals, type VitalsOptions } from './nursery/inspect/read-vitals.ts'
export { showTree } from './nursery/inspect/show-tree.ts'
export type {
  ActionOutcome,
  EventOptions,
  FollowOptions,
  Gap,
  LogOptions,
  MeshEvent,
  MeshObserver,
  MeshTrees,
  UnresponsiveActor,
} from './features/observer/mesh-observer.ts'
export { observeMesh, type ObserveOptions } from './features/observer/observe-mesh.ts'
export type {
  ArbiterSnapshot,
  ArrivalSnapshot,
  ClaimSnapshot,
  DialSnapshot,
  DiscoverySnapshot,
  ElectionSnapshot,
  ElectorSnapshot,
  EndedSnapshot,
  LeadershipSnapshot,
  MemberSnapshot,
  SelfSnapshot,
  SnapshotOptions,
  SuspicionSnapshot,
} from './discovery/shell/snapshot.ts'
export type { DiscoveryEvent } from './discovery/lookup/events.ts'
export type { OperatorAction, Operator, ActorEvent, ActorEventData } from './node/actor/actor-events.ts'
export type {
  ActorTree,
  ChildTree,
  EndedChild,
  NurseryTree,
  ServedCall,
  PendingWait,
} from './nursery/events/actor-tree.ts'
export type { ActorVitals, ConnectionVitals, StaleCodeVitals, StreamVitals } from './nursery/events/actor-vitals.ts'
export type { ProcessReading } from './node/actor/process-meter.ts'
export type { EntityStats } from './telemetry/entity-stats.ts'
export type { KeysStats, LiveStats, MapStats, PresenceStats } from './telemetry/live-stats.ts'
export type { PatternStats, PoolStats, ServiceStats, TopicStats } from './telemetry/pattern-stats.ts'

// # History
// The signed record of what happened. The functions that read it also work outside an actor. See
// docs/operations/observing.md#history.
export type { HistoryEntry } from './node/history/history-entry.ts'
export { explainActor, readHistory, recordHistory, verifyHistory } from './features/history/history.ts'
export type {
  Explanation,
  HistoryGap,
  HistoryOptions,
  HistorySourceOptions,
  HistoryVerification,
} from './features/history/history-types.ts'
