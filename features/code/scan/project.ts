import { GreenroomError } from '../../../node/errors/errors.ts'
import type { CodeVersion, Platform } from '../format/manifest.ts'

/** A version that was made from the files on this machine. */
export interface ProjectVersion extends CodeVersion {
  /** The project folder: the common ancestor of everything that is sent. */
  readonly folder: string
  /** Each entry's path below the version's tree. For an entry in a package, it leads through a link. */
  readonly entries: readonly string[]
  /** The own files that are not code. */
  readonly dataFiles: readonly string[]
}

export interface ProjectOptions {
  /** Where the hashes of installed packages are kept between runs. */
  readonly cacheFolder?: string | undefined
  warn(message: string): void
}

/** The code of one actor. It pins each own file at its first use. */
export class Project {
  readonly options: ProjectOptions

  constructor(options: ProjectOptions) {
    this.options = options
  }

  version(_entries: readonly string[], _platform: Platform): Promise<ProjectVersion> {
    return Promise.reject(new GreenroomError('CANNOT_SHIP', 'the scan is not built yet'))
  }

  async close(): Promise<void> {}
}
