import type { ProfileName } from '../../discovery/records/profile.ts'
import type { StackPolicy } from '../../rpc/wire/tree-auth.ts'
import type { StartMethod } from '../events/start-method.ts'

/** The settings that every actor passes on to its children, apart from those of features. */
export interface TreeSettings {
  readonly profile: ProfileName
  /** The declared electors of the mesh. */
  readonly quorum?: readonly string[] | number | undefined
  /** URLs of modules that an actor imports before it starts. */
  readonly preload: readonly string[]
  readonly stacks: StackPolicy
  /** The default start method of children. */
  readonly startMethod: StartMethod
  readonly warmActors: number
}

/** An actor on another host takes these from its owner, and the others from that host's root. */
export type OwnerSettings = Pick<TreeSettings, 'stacks' | 'startMethod' | 'warmActors'>

/** A child's settings. */
export function treeSettingsOf(parent: TreeSettings, owner: Partial<OwnerSettings>): TreeSettings {
  const { profile, quorum, preload } = parent
  const { stacks = parent.stacks, startMethod = parent.startMethod, warmActors = parent.warmActors } = owner
  return { profile, quorum, preload, stacks, startMethod, warmActors }
}
