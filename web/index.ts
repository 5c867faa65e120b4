// greenroom/web: a page as a guest of a mesh. scripts/web-bundle.ts builds it for browsers.
import * as errors from '../node/errors/errors.ts'

// # Browsers
// For code that runs in a web page. See docs/guides/pages.md and docs/guides/guests.md.
export { registerError } from '../node/errors/error-classes.ts'
export {
  ActorDied,
  type ActorRef,
  Cancelled,
  DeadlineExceeded,
  GreenroomError,
  InvalidArgument,
  Lagged,
  LimitExceeded,
  NotExposed,
  NotGranted,
  ProtocolError,
  RemoteActorError,
} from '../node/errors/errors.ts'
export type { Milliseconds, PointInTime } from '../node/scopes/times.ts'
export type { EntityFilter, EntityQuery, FoundEntity } from '../durable/kind/query-types.ts'
export type { Emitted, RunState, RunStatus } from '../durable/kind/run-state.ts'
export type { CallOptions } from '../rpc/caller/call-options.ts'
export type { RemoteContext } from '../rpc/caller/remote-context.ts'
export type { RemoteStream } from '../rpc/caller/remote-stream.ts'
export type { Subscription } from '../rpc/streams/fan-out.ts'
export { joinMesh } from './join-mesh.ts'
export { named, namedModule } from './named.ts'
export type {
  Named,
  WebEntities,
  WebEntity,
  WebEntityOptions,
  WebJoinOptions,
  WebMesh,
  WebPortal,
  WebRun,
  WebSnapshot,
  WebStatus,
  WebStatusListener,
  WebStore,
  WebSubscribeOptions,
  WebTopic,
  WebUrl,
} from './types.ts'

// An error takes its name from its class, which the page's bundler renames.
for (const [name, exported] of Object.entries(errors)) Object.defineProperty(exported, 'name', { value: name })
