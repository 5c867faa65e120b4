import { join, posix, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isWithin } from '../../features/code/copies/copy-spec.ts'
import type { Platform } from '../../features/code/format/manifest.ts'
import { Project, type ProjectVersion } from '../../features/code/scan/project.ts'
import { ownVersions } from '../../features/code/user-paths.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isBelowFloor, releaseTooOld } from '../../node/system/release-floor.ts'
import type { Release, Settings, Start } from '../records/deployment.ts'
import { isInnerPath, MAX_LEFT_OUT } from '../records/shapes.ts'
import type { Source } from './source.ts'
import { scriptOf } from '../start/project-files.ts'
import { planCommand, planStart, type StartPlan } from '../start/start-script.ts'

type CodeFields = Pick<Release, 'version' | 'entry' | 'source' | 'project' | 'sentWith' | 'root' | 'start' | 'leftOut'>

/** The code of one deploy, in either form. It must be closed. */
export class DeployedCode {
  readonly #source: Source
  readonly #settings: Settings
  readonly #project: Project
  readonly #plan: ReturnType<typeof planStart> | undefined
  readonly #releaseCommand: ReturnType<typeof planCommand> | undefined
  readonly #warn: (message: string) => void

  /** @throws InvalidArgument if a folder has nothing to start */
  constructor(source: Source, settings: Settings, warn: (message: string) => void) {
    this.#source = source
    this.#settings = settings
    this.#plan = source.isFolder ? planStart(source.root, settings.command) : undefined
    this.#releaseCommand =
      settings.releaseCommand === undefined ? undefined : planCommand(source.root, settings.releaseCommand)
    this.#warn = warn
    for (const note of [this.#plan, this.#releaseCommand].flatMap((plan) => plan?.notes ?? [])) warn(note)
    this.#project = new Project({ warn })
  }

  async version(platform: Platform): Promise<ProjectVersion> {
    const { path, root } = this.#source
    const { persist = [], envFiles = [], assets = [] } = this.#settings
    const secrets = envFiles.map((file) => resolve(root, file))
    if (this.#plan === undefined) return await this.#project.version([path], platform, secrets)
    const start = {
      commands: this.#plan.commands,
      releaseCommands: this.#releaseCommand?.commands,
      persist,
      secrets,
      assets,
    }
    const version = await this.#project.folderVersion(root, start, platform)
    requireSupported(version)
    for (const note of checkAssets(assets, root, this.#plan, version)) this.#warn(note)
    return version
  }

  /** How a folder starts. Windows has no `sh`, so there the script runs as it is written. */
  start({ os }: Platform): Start | undefined {
    if (this.#plan === undefined) return undefined
    const { script, before, lenientBefore, setup, run, isSimple } = this.#plan
    if (os !== 'win32')
      return { script, before, lenientBefore, release: this.#releaseCommand?.run, setup, run, isSimple }
    const prestart = this.#settings.command === undefined ? scriptOf(this.#source.root, 'prestart') : undefined
    return {
      script,
      before: prestart || undefined,
      release: this.#settings.releaseCommand,
      run: script,
      isSimple: false,
    }
  }

  /** What a release says of its code. */
  fieldsOf({ id, folder, entries, leftOut }: ProjectVersion, platform: Platform): CodeFields {
    const root = relative(folder, this.#source.root).replaceAll(sep, '/')
    const start = this.start(platform)
    return {
      version: id,
      entry: entries[0]!,
      source: this.#source.label,
      project: pathToFileURL(join(folder, sep)).href,
      sentWith: ownVersions(),
      root: isInnerPath(root) ? root : undefined,
      start,
      leftOut: start && leftOut.slice(0, MAX_LEFT_OUT),
    }
  }

  async close(): Promise<void> {
    await this.#project.close()
  }
}

/** Hosts check this too, but only after the upload, and those of the last release do not. @throws GreenroomError */
function requireSupported({ folder, packages }: ProjectVersion): void {
  const tooOld = packages.find(({ name, version }) => name === 'greenroom' && isBelowFloor(version))
  if (tooOld !== undefined) throw releaseTooOld(resolve(folder, tooOld.path), tooOld.version)
}

/**
 * Checks the folders of `--assets` against what is sent. Returns notes for the user.
 *
 * @throws InvalidArgument for a folder that holds server code, whose old files would become public, or that holds nothing
 */
function checkAssets(folders: readonly string[], root: string, plan: StartPlan, version: ProjectVersion): string[] {
  const inVersion = (path: string): string => relative(version.folder, path).replaceAll(sep, '/')
  const sent = version.manifests.at(-1)!.manifest.files.map(({ path }) => path)
  return folders.flatMap((folder) => {
    const place = [posix.join(inVersion(root), folder)]
    const files = sent.filter((path) => isWithin(path, place))
    const holdsEntry = plan.entry !== undefined && isWithin(inVersion(plan.entry), place)
    if (holdsEntry || files.some((path) => posix.basename(path) === 'package.json'))
      throw new InvalidArgument(`--assets ${folder} holds the server too: give the folder of the pages' hashed files`)
    if (files.length > 0) return []
    const lack = `--assets ${folder} has no file that is sent`
    if (plan.before === undefined)
      throw new InvalidArgument(`${lack}: build first, correct the path, or give --no-assets`)
    return [`${lack}, and hosts do not keep files that the start script builds: build before you deploy`]
  })
}
