import type { ActorTree } from '../../observe.ts'
import type { ShownLine } from '../kit/model/log-follower.ts'
import type { MeshModel } from '../kit/model/mesh-model.ts'

/** The data that the dashboard displays. */
export interface ScreenData {
  readonly mesh: string
  readonly model: MeshModel
  /** While there is no arbiter: which electors are missing, and what to do. */
  readonly waits?: string | null | undefined
  /** Milliseconds since 1970. */
  readonly now: number
  /** The tree of the actor in the detail view, or why it could not be read. */
  readonly tree: { readonly id: string; readonly tree?: ActorTree; readonly silent?: string } | undefined
  /** The followed actor's log, oldest first. */
  readonly log: readonly ShownLine[]
  /** A status message: the result of the last action, or a connection problem. */
  readonly note: { readonly text: string; readonly bad: boolean } | undefined
}
