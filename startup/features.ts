// The list of features. ARCHITECTURE.md says how to add one.
import { chaos, type ChaosFeatureOptions } from '../features/chaos/feature.ts'
import { code, type CodeFeatureOptions } from '../features/code/feature.ts'
import { debug, type DebugFeatureOptions } from '../features/debug/feature.ts'
import { deploy } from '../deploy/feature.ts'
import { gateway, type GatewayFeatureOptions } from '../features/gateway/feature.ts'
import { type GrantFeatureOptions, grants } from '../features/grants/feature.ts'
import { guest, type GuestSettings } from '../features/guest/feature.ts'
import { history, type HistoryFeatureOptions } from '../features/history/feature.ts'
import { hosting, type HostingFeatureOptions } from '../features/hosting/feature.ts'
import { meters, type MetricsFeatureOptions, prometheus } from '../features/metrics/feature.ts'
import * as network from '../features/network/feature.ts'
import type { MdnsFeatureOptions, RelayFeatureOptions } from '../features/network/feature.ts'
import { pages } from '../features/pages/feature.ts'
import { staleCode, type StaleCodeFeatureOptions } from '../features/hosting/stale-code/feature.ts'
import { entityStore, type StoreFeatureOptions } from '../durable/store/feature.ts'
import { core } from '../nursery/inspect/core-builtins.ts'
import type { Feature } from '../nursery/runtime/feature.ts'
import { entityAdmin } from '../durable/replica/admin-feature.ts'
import { entities } from '../durable/client/feature.ts'
import { liveState } from '../patterns/live/feature.ts'
import { shardedKeys } from '../patterns/keys/feature.ts'
import { batchBuiltins } from '../patterns/pool/serve-batches.ts'
import { leftCallsBuiltin } from '../patterns/pool/serve-left-calls.ts'
import { queueBuiltins } from '../patterns/pool/serve-queue.ts'
import { topicBuiltins } from '../patterns/topic/load-endpoint.ts'

/** The options that features add to `run` and `joinMesh`. */
export interface FeatureOptions
  extends
    RelayFeatureOptions,
    MdnsFeatureOptions,
    MetricsFeatureOptions,
    HostingFeatureOptions,
    CodeFeatureOptions,
    StaleCodeFeatureOptions,
    HistoryFeatureOptions,
    StoreFeatureOptions,
    DebugFeatureOptions,
    ChaosFeatureOptions,
    GrantFeatureOptions,
    GatewayFeatureOptions {}

/** A root's settings of all features. It lists only the fields that are read outside their feature. */
export type FeatureSettings = GuestSettings & MdnsFeatureOptions

/** In the order in which their hooks run. */
export const FEATURES: readonly Feature[] = [
  core,
  grants,
  guest,
  prometheus,
  history,
  meters,
  network.namedMesh,
  network.seedLookup,
  network.routes,
  network.relay,
  network.fixedPorts,
  network.handoff,
  network.sharedPort,
  network.meshProfile,
  network.mdns,
  code,
  hosting,
  deploy,
  staleCode,
  gateway,
  pages,
  debug,
  chaos,
  entityStore,
  entities,
  entityAdmin,
  liveState,
  shardedKeys,
  { builtins: topicBuiltins },
  { builtins: [...batchBuiltins, ...queueBuiltins, leftCallsBuiltin] },
]

export const BUILTINS = FEATURES.flatMap(({ builtins = [] }) => builtins)
