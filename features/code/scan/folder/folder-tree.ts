// What a folder sends. Frameworks load files and packages by name, so imports only ever add to it.
import { readdirSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { InvalidArgument } from '../../../../node/errors/errors.ts'
import { isCode, type Import } from '../find-imports.ts'
import type { OwnTree } from '../own-tree.ts'
import { pace } from '../pace.ts'
import { relativePath } from '../globs.ts'
import {
  UNREADABLE,
  ancestorsOf,
  isAbsoluteSpecifier,
  isFile,
  isInside,
  isInstalled,
  listedIn,
  packageAt,
  statOf,
  stringsIn,
  type Dependency,
  type PackageJson,
  type Resolver,
} from '../resolver.ts'
import { realPathsOf } from '../secrets.ts'
import { namedPackagesOf, readSettings } from '../settings.ts'
import type { Pinned } from '../snapshot.ts'
import { referencesOf, type ScanContext } from '../sources.ts'
import { hasBuildName, isNextBuild, isSelfContained, isStandalone } from './build-output.ts'
import { compilerNeedsOf } from './compiler-needs.ts'
import { FolderFiles } from './folder-files.ts'
import { filesWithOwnPath, foldersNamedIn, packagesNamedIn } from './named-in-code.ts'
import { PackagedOutput } from './packaged-output.ts'
import { configFilesOf, startNeedsOf, type StartNeeds } from './start-needs.ts'
import { Tsconfig } from './tsconfig.ts'
import { workspacesOf } from './workspaces.ts'

/** Tests, declarations and the settings of tools. Their imports count only if other code imports them. */
const NOT_RUN = /(^|\/)(tests?|__tests__|e2e|\.\w[^/]*)(\/|$)|[.-](test|spec|stories|d)\.\w+$|^[^/]+\.config\.\w+$/

/** The files that a warning names. It counts the rest. @limit Internal */
const MAX_NAMED_FILES = 3

/** How a folder is started. */
export interface FolderStart {
  /** The unquoted words of each simple command that the start runs. */
  readonly commands: readonly (readonly string[])[]
  /** The same for the release command, which also begins in the folder. */
  readonly releaseCommands?: readonly (readonly string[])[] | undefined
  /** Folders that are sent even if git ignores them, relative to the folder. */
  readonly assets?: readonly string[] | undefined
  /** The paths that outlast a version, relative to the folder. Ignored files in them are never build output. */
  readonly persist: readonly string[]
  /** Absolute paths of files that are never sent. */
  readonly secrets?: readonly string[] | undefined
}

/** @throws InvalidArgument if a listed dependency is not installed */
export async function folderTreeOf(folder: string, start: FolderStart, context: ScanContext): Promise<OwnTree> {
  if (statOf(folder)?.isDirectory() !== true)
    throw new InvalidArgument(`${folder} cannot be deployed: there is no such folder`)
  const root = realpathSync.native(folder)
  if (isInstalled(root))
    throw new InvalidArgument(`${root} is an installed package: deploy a project whose start script runs it`)
  return await new FolderScan(root, start, context).collect()
}

class FolderScan {
  readonly #root: string
  readonly #context: ScanContext
  readonly #resolver: Resolver
  readonly #start: StartNeeds
  readonly #own: FolderFiles
  /** The folders of the project and of its workspace siblings. */
  readonly #members = new Map<string, Tsconfig>()
  /** By path. */
  readonly #dependencies = new Map<string, Dependency>()
  readonly #hostPackages = new Set<string>()
  /** The files and links that have been followed. */
  readonly #followed = new Set<string>()
  readonly #assets: readonly string[]
  readonly #output: PackagedOutput | undefined

  constructor(root: string, start: FolderStart, context: ScanContext) {
    const { commands, releaseCommands = [], assets = [], persist, secrets = [] } = start
    this.#root = root
    this.#context = context
    this.#resolver = context.resolver
    this.#start = startNeedsOf(root, [commands, releaseCommands], context.resolver)
    this.#assets = assets.map((path) => resolve(root, path)).filter((path) => statOf(path) !== undefined)
    this.#output = PackagedOutput.find(root, this.#start, context.resolver)
    const persisted = persist.map((path) => resolve(root, path))
    this.#own = new FolderFiles(context, realPathsOf(secrets), persisted)
  }

  async collect(): Promise<OwnTree> {
    await this.#addMember(this.#root)
    await this.#addWorkspaces()
    await this.#addStartedFiles()
    await this.#addTools()
    await this.#addNextBuilds()
    await this.#follow(this.#start.paths, 'production')
    await this.#addNamedBuilds()
    await this.#followAll()
    await this.#addNamedDependencies()
    await this.#warnOfOwnPath()
    return {
      isFolder: true,
      entries: [join(this.#root, 'package.json')],
      files: this.#own.files,
      folders: this.#own.folders,
      links: this.#own.links,
      scopes: [...this.#members.keys()],
      dependencies: [...this.#dependencies.values()],
      hostPackages: this.#hostPackages,
      library: new Set(),
      unresolved: [],
      leftOut: this.#own.leftOut(),
      buildOutput: this.#own.buildOutput,
    }
  }

  /** Adds a package of the user's: its files, and its production dependencies. */
  async #addMember(folder: string): Promise<void> {
    if (this.#members.has(folder)) return
    const json = this.#jsonOf(folder)
    if (json === UNREADABLE)
      throw new InvalidArgument(`${join(folder, 'package.json')} is not a valid JSON object: correct it`)
    const tsconfigs = ancestorsOf(folder).map((above) => join(above, 'tsconfig.json'))
    this.#members.set(folder, new Tsconfig(tsconfigs.find(isFile) ?? tsconfigs[0]!))
    const settings = await readSettings(folder, json, this.#context.warn)
    await this.#own.addPackage(folder, settings)
    for (const name of settings.hostPackages) this.#hostPackages.add(name)
    for (const dependency of namedPackagesOf(folder, settings, this.#resolver)) await this.#addDependency(dependency)

    const isWanted = (name: string): boolean =>
      !settings.exclusions.excludes(`node_modules/${name}`) && !(folder === this.#root && this.#isBuilder(name))
    const optional = listedIn(json, 'optionalDependencies')
    const required = listedIn(json, 'dependencies').filter((name) => !optional.includes(name))
    this.#checkInstalled(required.filter(isWanted), folder)
    if (folder === this.#root && this.#output?.isAllThatRuns === true) return
    await this.#addInstalled(required.filter(isWanted), folder)
    await this.#addInstalled([...optional, ...listedIn(json, 'peerDependencies')].filter(isWanted), folder, true)
  }

  #checkInstalled(names: readonly string[], folder: string): void {
    const missing = names.filter((name) => name !== 'greenroom' && this.#resolver.lookUp(name, folder) === undefined)
    if (missing.length === 0) return
    const list = missing.map((name) => `'${name}'`).join(', ')
    throw new InvalidArgument(
      `${join(folder, 'package.json')} depends on ${list}, which ${missing.length === 1 ? 'is' : 'are'} not installed ` +
        `in node_modules. Hosts install nothing, so ${installAdviceFor(folder)}`,
    )
  }

  async #addInstalled(names: Iterable<string>, folder: string, isOptional = false): Promise<void> {
    for (const name of names) {
      const dependency = this.#resolver.lookUp(name, folder)
      if (dependency !== undefined) await this.#addDependency({ ...dependency, isOptional })
    }
  }

  async #addDependency(dependency: Dependency): Promise<void> {
    const { name, path, folder } = dependency
    if (isInstalled(folder)) {
      // A package in build output is among the own files already.
      if (!this.#dependencies.has(path) && !this.#own.has(folder)) this.#dependencies.set(path, dependency)
      return
    }
    // A linked greenroom is a checkout. The host's copy takes its place.
    if (name === 'greenroom' || this.#own.links.has(path)) return
    this.#own.links.set(path, folder)
    await this.#addMember(folder)
    for (const entry of entryPointsOf(folder, this.#resolver)) await this.#own.addNeeded(entry)
  }

  async #addWorkspaces(): Promise<void> {
    for (const folder of workspacesOf(this.#root, this.#jsonOf(this.#root), this.#own.files.keys())) {
      await this.#addMember(folder)
      for (const entry of entryPointsOf(folder, this.#resolver)) await this.#own.addNeeded(entry)
    }
  }

  async #addStartedFiles(): Promise<void> {
    const { paths, setupFiles, folders } = this.#start
    for (const path of [...paths, ...setupFiles, ...this.#assets.map((one) => realpathSync.native(one))])
      await this.#own.addNeeded(path)
    // As in `node server/index.js`, where that folder has packages of its own.
    const scopes = [...folders, ...paths.filter(isCode)].flatMap((path) => this.#resolver.scopesOf(path))
    for (const scope of scopes)
      if (isInside(scope, this.#root) && !isInstalled(scope) && !this.#own.isOutput(scope)) await this.#addMember(scope)
  }

  async #addTools(): Promise<void> {
    const { tools, folders, setupFiles } = this.#start
    for (const tool of tools) await this.#addDependency(tool)
    await this.#follow(setupFiles, 'with development')
    if (tools.length === 0) return
    for (const folder of folders) {
      const { development } = this.#resolver.listedAround([folder])
      const needed = await compilerNeedsOf(tools, [...development], this.#own.files, this.#context.snapshot)
      await this.#addInstalled(needed, folder, true)
    }
    for (const [folder, tsconfig] of this.#members) {
      if (!this.#own.files.keys().some((file) => /\.[cm]?tsx?$/.test(file) && isInside(file, folder))) continue
      await this.#addInstalled(tsconfig.packages, folder)
      for (const file of tsconfig.files) {
        if (isInstalled(file)) await this.#addDependency(packageAt(file))
        else await this.#own.addNeeded(file)
      }
    }
  }

  /** Neither `next start` nor a custom server names the build or its settings. */
  async #addNextBuilds(): Promise<void> {
    const { paths, tools } = this.#start
    const usesNext = this.#dependencies.values().some(({ name }) => name === 'next')
    if (!usesNext || paths.flatMap(ancestorsOf).some(isStandalone)) return
    const named = tools.flatMap(({ name, args }) => (name === 'next' ? args : []))
    for (const folder of [...this.#members.keys(), ...named.map((word) => resolve(this.#root, word))]) {
      if (!this.#own.folders.has(folder)) continue
      const children = readdirSync(folder).map((name) => join(folder, name))
      for (const build of children.filter(isNextBuild)) await this.#own.addNeeded(build)
      const settings = configFilesOf('next', folder)
      await this.#follow(settings, 'with development')
      // To read next.config.ts, Next.js 15.5 would otherwise install TypeScript on the host.
      if (settings.some((file) => file.endsWith('ts'))) await this.#addInstalled(['typescript'], folder)
    }
  }

  /** A server reads a built page by its path, so no import leads there. */
  async #addNamedBuilds(): Promise<void> {
    const code = this.#runCode().filter(([file]) => !this.#own.isOutput(file) || this.#followed.has(file))
    for (const folder of await foldersNamedIn(code, this.#own.unsentBuilds(), this.#context.snapshot))
      await this.#own.addNeeded(folder)
  }

  async #addNamedDependencies(): Promise<void> {
    if (this.#output?.isAllThatRuns !== true) return
    const named = await packagesNamedIn(this.#runCode(), this.#context.snapshot)
    await this.#addInstalled(this.#output.lacking(named), this.#root, true)
  }

  #isBuilder(name: string): boolean {
    return this.#output?.builders.has(name) === true
  }

  /** Next.js writes the path into its build too, but does not use it. */
  async #warnOfOwnPath(): Promise<void> {
    const code = this.#runCode().filter(
      ([file]) => !ancestorsOf(dirname(file)).some((above) => basename(above) === '.next'),
    )
    const found = await filesWithOwnPath(code, this.#root, this.#context.snapshot)
    if (found.length === 0) return
    const names = found.slice(0, MAX_NAMED_FILES).map((file) => relativePath(this.#root, file))
    const more = found.length > names.length ? ` and ${found.length - names.length} more` : ''
    const cure = 'Configure the build with a relative path, or build in the start script'
    this.#context.warn(
      `the path ${this.#root} is written in ${names.join(', ')}${more}. A host has the project elsewhere, so code that opens that path fails there. ${cure}`,
    )
  }

  /** The own files that may run on a host. */
  #runCode(): [string, Pinned][] {
    const mayRun = (file: string): boolean =>
      this.#followed.has(file) || this.#own.isOutput(file) || !NOT_RUN.test(relativePath(this.#memberOf(file), file))
    return [...this.#own.files].filter(([file]) => isCode(file) && !isInstalled(file) && mayRun(file))
  }

  /** Follows imports and links, until they add nothing. */
  async #followAll(): Promise<void> {
    let count: number
    do {
      count = this.#followed.size
      const mayRun = [...this.#own.files.keys()].filter(
        (file) => !this.#followed.has(file) && !NOT_RUN.test(relativePath(this.#memberOf(file), file)),
      )
      await this.#follow(mayRun, 'production')
      for (const [link, target] of this.#own.links) await this.#followLink(link, target)
    } while (this.#followed.size > count)
  }

  async #followLink(link: string, target: string): Promise<void> {
    if (this.#followed.has(link)) return
    this.#followed.add(link)
    if (this.#own.has(target)) return
    if (!isInstalled(target)) return await this.#own.addTargetOf(link)
    const dependency = packageAt(target)
    if (dependency.folder !== target) return await this.#addDependency(dependency)
    // As a dependency, the link also works if the package comes from the host.
    this.#own.links.delete(link)
    await this.#addDependency({ ...dependency, path: link })
  }

  /** Adds what these files import, directly or not: generated code, and packages that are not listed. */
  async #follow(files: readonly string[], packages: 'production' | 'with development'): Promise<void> {
    const queue = [...files]
    for (const file of queue) {
      const pinned = this.#own.files.get(file)
      const isScript = isCode(file) || (this.#start.paths.includes(file) && !basename(file).includes('.'))
      if (pinned === undefined || this.#followed.has(file) || !isScript || isSelfContained(file)) continue
      this.#followed.add(file)
      const { development } = this.#resolver.listedAround([dirname(file)])
      const { imports } = await referencesOf(file, pinned, this.#context)
      for (const found of imports) {
        await pace()
        const { file: imported, dependency } = this.#resolve(found, file)
        if (dependency !== undefined) {
          if (packages === 'production' && development.has(dependency.name)) continue
          if (this.#isBuilder(dependency.name)) continue
          await this.#addDependency({ ...dependency, isOptional: true })
        }
        if (imported === undefined) continue
        await this.#addImported(imported, file)
        queue.push(imported)
      }
    }
  }

  async #addImported(file: string, from: string): Promise<void> {
    if (isInstalled(file)) return await this.#addDependency(packageAt(file))
    if (this.#resolver.isLibrary(file)) return
    // Ignored JSON is more often credentials than the output of a build.
    const isBuilt = isCode(file) || /\.(node|wasm)$/.test(file) || hasBuildName(dirname(file))
    if (isBuilt || !(await this.#own.isIgnored(file))) await this.#own.addNeeded(file)
    else if (!this.#own.has(file))
      this.#context.warn(`${from} imports ${file}, which git ignores: to send it, add it to greenroom.include`)
  }

  /** Resolves as Node or a loader such as tsx does. The file is a real path. */
  #resolve(found: Import, from: string): { file?: string | undefined; dependency?: Dependency | undefined } {
    const { specifier } = found
    if (isAbsoluteSpecifier(specifier)) return {}
    const target = this.#resolver.resolve(found, from)
    if (target !== undefined) return { ...target, file: target.file && realpathSync.native(target.file) }
    const tsconfig = this.#members.get(this.#memberOf(from))!
    const paths = specifier.startsWith('.') ? [resolve(dirname(from), specifier)] : tsconfig.pathsOf(specifier)
    const file = paths.map((path) => this.#resolver.scriptAt(path)).find((each) => each !== undefined)
    return { file: file && realpathSync.native(file) }
  }

  #memberOf(file: string): string {
    return ancestorsOf(file).find((folder) => this.#members.has(folder)) ?? this.#root
  }

  #jsonOf(folder: string): PackageJson {
    return this.#resolver.packageIn(folder) ?? {}
  }
}

/** The real paths that a package.json offers to other packages. A pattern stands for its folder. */
function entryPointsOf(folder: string, resolver: Resolver): string[] {
  const { main = 'index.js', exports, imports, bin, types, files } = resolver.packageIn(folder) ?? {}
  return stringsIn([main, exports, imports, bin, types, files])
    .map((entry) => join(folder, entry.replace(/[^/]*\*.*/, '')))
    .map((path) => resolver.scriptAt(path) ?? path)
    .filter((path) => isInside(path, folder) && statOf(path) !== undefined)
    .map((path) => realpathSync.native(path))
}

function installAdviceFor(folder: string): string {
  const has = (name: string): boolean => ancestorsOf(folder).some((above) => isFile(join(above, name)))
  if (has('.pnp.cjs')) return "set 'nodeLinker: node-modules' in .yarnrc.yml, and run 'yarn install'"
  if (has('pnpm-lock.yaml')) return "run 'pnpm install' first"
  return has('yarn.lock') ? "run 'yarn install' first" : "run 'npm install' first"
}
