import type { OrderedCalls } from './call-order.ts'
import type { Directory } from './directory.ts'
import type { OwnCommits } from './own-commits.ts'
import type { Session } from './session.ts'

/** What all handles of a page's mesh share. */
export interface MeshParts {
  readonly session: Session
  readonly directory: Directory
  readonly calls: OrderedCalls
  readonly commits: OwnCommits
}
