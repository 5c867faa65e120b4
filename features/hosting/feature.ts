import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import type { CodeFeatureOptions, HostingDirectory } from '../code/feature.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'

/** Default `maxActors` and `maxActorsPerPeer`. @limit Option, with MAX_PLACED_ACTORS_PER_PEER */
const MAX_PLACED_ACTORS = 64
const MAX_PLACED_ACTORS_PER_PEER = 32
/** Highest value of both. @limit Option */
export const PLACED_ACTORS_BOUND = 4_096

/** Options for `allowSpawn`, which lets other members start actors under this root. */
export interface HostingOptions {
  /**
   * The directory that module names are resolved from. Members can load files below it, its enclosing package and the
   * packages installed for it. Default: the working directory.
   *
   * - A relative path such as `'./worker.js'` is resolved in that directory.
   * - The result of `expose`, or a path such as `'some-package/worker.js'`, is found by its package's name and its path
   *   in the package. The root looks first in the package that contains its directory, then in the installed packages,
   *   and then in the directory's npm, Yarn or pnpm workspaces.
   *
   * If no matching root has a module, the start fails with `BootFailed`, which names the roots and the paths that they
   * tried.
   *
   * The hosting root and your modules must use the same copy of greenroom.
   */
  readonly directory?: string
  /** Maximum hosted actors at a time, 1 to 4,096. Default 64. */
  readonly maxActors?: number
  /** Maximum hosted actors per owner, 1 to 4,096. Default 32, or `maxActors` if that is lower. */
  readonly maxActorsPerPeer?: number
}

export interface HostingFeatureOptions {
  /**
   * Lets other members start actors here with the `on` option of `startActor`; default false. They run as child
   * processes with this user's rights, from modules that are installed here. An object sets the module directory and
   * limits.
   */
  readonly allowSpawn?: boolean | HostingOptions
}

interface HostingSettings extends HostingDirectory {
  /** Set in a root that hosts actors. */
  readonly hosting?: Required<HostingOptions> | undefined
}

const HOSTING_OPTIONS: OptionTypes<HostingOptions> = {
  directory: option.string(),
  maxActors: option.integer(1, PLACED_ACTORS_BOUND),
  maxActorsPerPeer: option.integer(1, PLACED_ACTORS_BOUND),
}

/** Starts actors for other members of the mesh. They end with the root's cancel scope. */
export const hosting: Feature<HostingFeatureOptions, HostingSettings> = {
  options: { allowSpawn: option.checkedBy(hostingSettings) },
  configure({ allowSpawn, allowCode }: HostingFeatureOptions & CodeFeatureOptions, root) {
    if (allowSpawn) root.refuseInGuest('allowSpawn')
    if (allowCode && allowSpawn === false)
      throw new InvalidArgument('allowCode implies allowSpawn: leave out allowSpawn: false, or allowCode')
    return { hosting: hostingSettings(allowSpawn ?? Boolean(allowCode)) }
  },
  async start({ hosting: settings }) {
    if (settings === undefined) return undefined
    const { offerHosting, openHosting } = await import('./hosting.ts')
    return { beforeAnnounce: offerHosting, afterJoin: async (runtime) => await openHosting(runtime, settings) }
  },
}

/** Validates `allowSpawn` and fills in defaults. @throws InvalidArgument naming the invalid option */
export function hostingSettings(options: boolean | HostingOptions | undefined): Required<HostingOptions> | undefined {
  if (options === undefined || options === false) return undefined
  if (options !== true && (typeof options !== 'object' || options === null))
    throw new InvalidArgument(`allowSpawn must be true, false or an object of options, got ${showGiven(options)}`)
  const given = options === true ? {} : readOptions('allowSpawn', options, HOSTING_OPTIONS, 'allowSpawn.')
  const { directory = '.', maxActors = MAX_PLACED_ACTORS } = given
  const { maxActorsPerPeer = Math.min(maxActors, MAX_PLACED_ACTORS_PER_PEER) } = given
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new InvalidArgument(`allowSpawn.directory is not a directory: ${inspect(directory)}`)
  return { directory: resolve(directory), maxActors, maxActorsPerPeer }
}
