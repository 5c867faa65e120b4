import './node/system/check-node-version.ts'
import './node/system/check-launcher.ts'

// The pages that docs/reference/api.md lists are generated from these exports. Each `# Title` below starts one.

// # Roots
// A root is the actor that a program starts as. See docs/start/concepts.md and docs/guides/actors.md.
export { run, type RunOptions } from './startup/root/run.ts'
export { joinMesh, type JoinedMesh } from './startup/root/join-mesh.ts'
export { currentActor, type Actor } from './node/actor/current-actor.ts'
export type { MeshOptions } from './startup/root/mesh-options.ts'
export type { MetadataOptions } from './discovery/records/metadata.ts'
export type { ArbiterOptions } from './discovery/arbiter/arbiter-options.ts'
export type { HostingOptions } from './features/hosting/feature.ts'
export type { CodeOptions } from './features/code/feature.ts'
export type { GatewayOptions, GuestLimits } from './features/gateway/feature.ts'
export type { ProfileName } from './discovery/records/profile.ts'
export type { StartMethod } from './nursery/events/start-method.ts'
export type { StackPolicy } from './rpc/wire/tree-auth.ts'

// # Nurseries
// See docs/guides/actors.md and docs/guides/supervision.md.
export { openNursery, type LocalTask, type Nursery } from './nursery/nursery.ts'
export type { ActorOptions, NurseryOptions, OneShotOptions, TaskOptions } from './nursery/nursery-options.ts'
export type { Backoff, RestartPolicy, Strategy } from './nursery/supervision/restart-policy.ts'
export type { SetupOptions } from './nursery/process/setup-options.ts'
export type { ActorLimits } from './nursery/process/limits.ts'
export type { PlacementTarget } from './nursery/placement/host-choice.ts'
export type { ActorStdio } from './nursery/process/actor-output.ts'
export { nurseryReports, type ChildReport, type NurseryReport, type ShutdownStep } from './nursery/events/report.ts'
export { runProcess } from './patterns/program/run-process.ts'
export type { ProcessOutput, RunProcessOptions } from './patterns/program/run-process-types.ts'
export type { RestartRecord } from './nursery/events/restart-record.ts'

// # Calls
// See docs/guides/calls.md.
export {
  expose,
  type AnyFunction,
  type ExposedModule,
  type ExposeOptions,
  type FunctionKind,
} from './rpc/functions/exposed.ts'
export { named, namedModule } from './rpc/functions/named.ts'
export {
  intercept,
  type CallMeta,
  type InterceptedCall,
  type InterceptOptions,
  type Interceptor,
} from './rpc/functions/intercept.ts'
export type { StandardSchema } from './rpc/functions/standard-schema.ts'
export type { Portal } from './rpc/caller/portal.ts'
export type { CallOptions } from './rpc/caller/call-options.ts'
export type { DrainOptions, DrainOutcome } from './rpc/caller/call-options.ts'
export type { ContextFunction, Invoked, RunResult } from './rpc/caller/call-types.ts'
export type { FunctionDescription } from './rpc/wire/protocol.ts'
export type { ActorStats, CallStats, FunctionStats, Latency } from './node/actor/actor-stats.ts'

// # Streams
// See docs/guides/streams.md.
export type { RemoteStream } from './rpc/caller/remote-stream.ts'
export type { Context, ContextStream } from './rpc/streams/context.ts'
export type { RemoteContext } from './rpc/caller/remote-context.ts'
export {
  fanOut,
  type FanOut,
  type FanOutOptions,
  type SubscribeOptions,
  type Subscription,
} from './rpc/streams/fan-out.ts'
export { batch, type BatchOptions } from './patterns/operators/batch.ts'
export { mapConcurrent, type MapConcurrentOptions } from './patterns/operators/map-concurrent.ts'
export { merge } from './patterns/operators/merge.ts'
export { share, type SharedStream } from './patterns/operators/share.ts'

// # Pools
// See docs/guides/pools.md.
export { openPool } from './patterns/pool/open-pool.ts'
export { startPool } from './patterns/pool/start-pool.ts'
export type {
  Pool,
  PoolMapOptions,
  PoolOptions,
  PoolOutcome,
  PoolProgress,
  PoolResult,
  PoolSize,
  PoolStream,
  PoolTaskOptions,
} from './patterns/pool/pool-types.ts'

// # Services
// See docs/guides/finding.md#services.
export { type Service, service, type ServiceResult, type ServiceStream } from './patterns/service/service.ts'
export type { ServiceOptions } from './patterns/service/service-options.ts'
export { onDrain } from './nursery/runtime/on-drain.ts'

// # Live state
// See docs/guides/live-state.md.
export { sharded } from './patterns/keys/sharded.ts'
export type {
  KeyContext,
  KeyFunction,
  KeyResult,
  Sharded,
  ShardedKey,
  ShardedOptions,
} from './patterns/keys/kind/key-types.ts'
export type { LiveChanges, LiveEntry } from './patterns/live/entries.ts'
export type { LiveReader } from './patterns/live/handle.ts'
export { type Presence, presence } from './patterns/live/presence.ts'
export { type SharedMap, sharedMap } from './patterns/live/shared-map.ts'

// # Deployments
// See docs/operations/deploying.md.
export { deferReady } from './deploy/actor/defer-ready.ts'

// # Entities
// See docs/guides/entities.md and docs/operations/stores.md.
export { entity } from './durable/client/entity.ts'
export type {
  Entity,
  EntityCallOptions,
  EntityFunction,
  EntityKind,
  EntityListOptions,
  Self,
} from './durable/kind/entity-types.ts'
export type {
  EntityLimits,
  EntityMigration,
  EntityOptions,
  EntityRequest,
  EntityRetryOptions,
  EntityScheduleOptions,
} from './durable/kind/entity-options.ts'
export type {
  AnyFields,
  EntityFilter,
  EntityQuery,
  Erased,
  EraseOptions,
  FieldComparison,
  FieldValue,
  FoundEntity,
} from './durable/kind/query-types.ts'
export type { TypedKind, TypedWorkflow } from './durable/kind/page-types.ts'

// # Workflows
// See docs/guides/workflows.md.
export { workflow } from './durable/client/workflow.ts'
export type {
  ChildOutcome,
  Flow,
  FlowNursery,
  FlowNurseryOptions,
  FlowStep,
  ReceiveOptions,
  StepRetry,
} from './durable/kind/flow-types.ts'
export type { SqlTransaction } from './durable/kind/sql-transaction.ts'
export type {
  RunRequest,
  RunStartOptions,
  Workflow,
  WorkflowChanges,
  WorkflowLimits,
  WorkflowOptions,
  WorkflowRun,
  BulkStarts,
  WorkflowTotals,
} from './durable/kind/workflow-types.ts'
export type { BulkOptions, BulkReport, RunRetryOptions } from './durable/kind/retry-options.ts'
export type { Emitted, RunFields, RunState, RunStatus } from './durable/kind/run-state.ts'

// # Users
// See docs/guides/pages.md.
export { acceptPages, endSessions } from './features/pages/accept-pages.ts'
export type { AcceptedPages, AcceptPagesOptions, PageLogin } from './features/pages/page-options.ts'
export { currentUser } from './rpc/callee/current-user.ts'

// # Topics
// See docs/guides/topics.md.
export type { TopicSubscribeOptions } from './patterns/topic/subscription.ts'
export { topic, type Topic } from './patterns/topic/topic.ts'

// # Cancellation
// See docs/guides/calls.md#cancellation.
export {
  cancelScope,
  failAfter,
  moveOnAfter,
  shield,
  sleep,
  type CancelScopeHandle,
  type ScopeResult,
} from './node/scopes/timeouts.ts'
export type { Milliseconds, PointInTime } from './node/scopes/times.ts'
export { detach } from './node/actor/detach.ts'
export { currentSignal } from './node/scopes/cancel-scope.ts'
export type { CallRef } from './node/scopes/cancel-scope.ts'

// # Finding actors
// See docs/guides/finding.md and docs/guides/claims.md.
export { findActor, findActors, waitForActor } from './discovery/lookup/find.ts'
export { watchActors, type ActorChange } from './discovery/lookup/watch.ts'
export { joinGroup, groupMembers, watchGroup, type GroupMembership } from './discovery/lookup/groups.ts'
export type { Conditions, FindOptions, Where } from './discovery/lookup/selection.ts'
export type { ActorInfo } from './discovery/records/actor-info.ts'
export { broadcast, type BroadcastOutcome, type BroadcastTo } from './discovery/lookup/broadcast.ts'
export { getArbiter, watchArbiter, type Arbiter, type ArbiterChange } from './discovery/arbiter/arbiter.ts'
export { claim, type Claim, type ClaimOptions } from './discovery/arbiter/claim.ts'
export { compareFencingTokens, type FencingToken } from './discovery/arbiter/fencing-token.ts'
export type { Leadership } from './discovery/arbiter/leadership.ts'
export { singleton, type SingletonOptions, type SingletonRun } from './discovery/arbiter/singleton.ts'
export { runOnArbiter, type RunOnArbiterOptions } from './nursery/run-on-arbiter.ts'

// # Specialist names
// These are described under their sub-paths. Add no more here.
export { invite } from './features/joining/invite.ts'
export { getConsoleLog } from './node/actor/log.ts'
export { observeMesh } from './features/observer/observe-mesh.ts'

// # Errors
// For the cause and the cure of each code, see docs/reference/errors.md.
export { registerError, type ErrorClass } from './node/errors/error-classes.ts'
export {
  ActorDied,
  ActorTooSlow,
  BootFailed,
  Cancelled,
  DeadlineExceeded,
  FencedOut,
  GreenroomError,
  InvalidArgument,
  Lagged,
  LimitExceeded,
  NameTaken,
  NotExposed,
  NotGranted,
  ProcessFailed,
  ProtocolError,
  RemoteActorError,
  StartsFailed,
  TaskFailed,
  TooManyRestarts,
  type ActorRef,
} from './node/errors/errors.ts'
export { StoreFailed } from './durable/store/store.ts'
