import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import type { Shipped } from '../../features/code/shipped.ts'
import type { KeptAsset } from '../preload/messages.ts'
import type { Release, Variables } from '../records/deployment.ts'
import type { SharedSockets } from './shared-sockets.ts'

/** What the instances of one release have in common. */
export interface ReleaseContext {
  readonly runtime: ActorRuntime
  /** The deployment's name. */
  readonly name: string
  readonly release: Release
  readonly variables: Variables
  readonly shipped: Shipped & { readonly copy: string }
  /** The value of `--start-timeout`. */
  readonly startMs: number
  /** Whether its first start must pass `--health`. */
  readonly mustStartHealthy: boolean
  /** Whether it has run before, here or on another host. */
  readonly hasServed: boolean
  /** What `--assets` has added to its working copy. It is filled before the first instance starts. */
  keptAssets: readonly KeptAsset[]
  /** Whether it is making its first start, in which it must replay the open runs. */
  readonly mustCheckRuns: () => boolean
  readonly output: KeptOutput
  readonly sockets: SharedSockets
  /** The keys of the sockets that any of its processes has used. */
  readonly usedSockets: Set<string>
  /** Makes output or an error fit to be shown. See `outputFilter`. */
  readonly filter: (text: string) => string
  /** Tells the log, and the command that is waiting. */
  readonly note: (text: string) => void
}
