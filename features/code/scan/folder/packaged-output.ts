import { basename, dirname } from 'node:path'
import { ancestorsOf, fieldOf, isInside, listedIn, type PackageJson, type Resolver } from '../resolver.ts'
import { isStandalone, SERVED_FOLDERS } from './build-output.ts'
import { type StartNeeds, startNeedsOf } from './start-needs.ts'

/** Build output that the server starts from, and that has its own copy of each package that it imports. */
export class PackagedOutput {
  /** The frameworks that made it, unless the start runs them too. They are often dependencies, and very large. */
  readonly builders: ReadonlySet<string>
  /** Whether the start runs nothing else, so that the project's dependencies are needed only by exception. */
  readonly isAllThatRuns: boolean
  readonly #folder: string
  readonly #json: PackageJson
  readonly #start: StartNeeds
  readonly #resolver: Resolver

  static find(root: string, start: StartNeeds, resolver: Resolver): PackagedOutput | undefined {
    const isPackaged = (folder: string): boolean => basename(folder) === '.output' || isStandalone(folder)
    const folder = start.paths.flatMap(ancestorsOf).find((one) => isInside(dirname(one), root) && isPackaged(one))
    return folder === undefined ? undefined : new PackagedOutput(root, folder, start, resolver)
  }

  private constructor(root: string, folder: string, start: StartNeeds, resolver: Resolver) {
    this.#folder = folder
    this.#json = resolver.packageIn(root) ?? {}
    this.#start = start
    this.#resolver = resolver
    this.isAllThatRuns = start.tools.length === 0 && start.paths.every((path) => isInside(path, folder))
    this.builders = new Set(
      this.#frameworksOfBuild(root).filter((name) => !start.tools.some((tool) => tool.name === name)),
    )
  }

  /** Of the names in the code's strings, the dependencies that it lacks. Its builder could not see that they are loaded. */
  lacking(named: ReadonlySet<string>): string[] {
    const listed = listedIn(this.#json, 'dependencies', 'optionalDependencies')
    return listed.filter((name) => named.has(name) && !this.#has(name) && !this.builders.has(name))
  }

  #has(name: string): boolean {
    return this.#start.paths.some((path) =>
      isInside(this.#resolver.lookUp(name, dirname(path))?.path ?? '', this.#folder),
    )
  }

  #frameworksOfBuild(root: string): string[] {
    const { build } = fieldOf(this.#json, 'scripts')
    const commands = typeof build === 'string' ? build.split('&&').map((command) => command.trim().split(/\s+/)) : []
    const tools = startNeedsOf(root, [commands], this.#resolver).tools.map(({ name }) => name)
    return tools.filter((name) => name === 'next' || SERVED_FOLDERS.has(name))
  }
}
