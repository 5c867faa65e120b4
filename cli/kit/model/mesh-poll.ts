import type { MeshView } from '../mesh/mesh-view.ts'

/** Data that a live view reads repeatedly, besides the vitals. `MeshModel.polled` returns the latest value. */
export interface MeshPoll<T> {
  /** Milliseconds between two reads, unless the view's own interval is longer. */
  readonly intervalMs: number
  /**
   * Called once for each connection to a mesh. The reader returns undefined if the mesh does not use the feature. It
   * reports a silent actor in its value, because an error stops the feed.
   */
  readonly open: (meshView: MeshView) => { read(): Promise<T | undefined> }
}
