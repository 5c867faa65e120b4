// greenroom/observe: for tools that inspect a mesh.
// Released names come through the main entry, which keeps them. Export a new name here alone, from its own file.

// # Observing
// Logs, trees, vitals and events of running actors. See docs/operations/observing.md.
export {
  getConsoleLog,
  setLogLevel,
  breakpoint,
  discovery,
  describeTree,
  readVitals,
  showTree,
  observeMesh,
} from './index.ts'
export type {
  Log,
  LogLevel,
  LogLine,
  LogLevelOptions,
  TreeOptions,
  VitalsOptions,
  ActionOutcome,
  EventOptions,
  FollowOptions,
  Gap,
  LogOptions,
  MeshEvent,
  MeshObserver,
  MeshTrees,
  UnresponsiveActor,
  ObserveOptions,
  ArbiterSnapshot,
  ClaimSnapshot,
  DialSnapshot,
  DiscoverySnapshot,
  ElectionSnapshot,
  EndedSnapshot,
  LeadershipSnapshot,
  MemberSnapshot,
  SelfSnapshot,
  SnapshotOptions,
  SuspicionSnapshot,
  DiscoveryEvent,
  OperatorAction,
  Operator,
  ActorEvent,
  ActorEventData,
  ActorTree,
  ChildTree,
  EndedChild,
  NurseryTree,
  ServedCall,
  PendingWait,
  ActorVitals,
  ConnectionVitals,
  StaleCodeVitals,
  StreamVitals,
  ProcessReading,
  EntityStats,
  PatternStats,
  PoolStats,
  ServiceStats,
  TopicStats,
} from './index.ts'
export type { ArrivalSnapshot } from './discovery/shell/snapshot.ts'

// # History
// The signed record of what happened. The functions that read it also work outside an actor. See
// docs/operations/observing.md#history.
export { explainActor, readHistory, recordHistory, verifyHistory } from './index.ts'
export type {
  HistoryEntry,
  Explanation,
  HistoryGap,
  HistoryOptions,
  HistorySourceOptions,
  HistoryVerification,
} from './index.ts'
