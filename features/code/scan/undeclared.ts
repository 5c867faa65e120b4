// What packages find in `node_modules` although no package.json declares it.
import { readFileSync, readdirSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pace } from './pace.ts'
import { isFile, modulesFolderOf, statOf, type Dependency } from './resolver.ts'

/** Hidden folders of package managers, caches, and what an interrupted npm leaves. */
const NOT_GENERATED = /^\.(bin|pnpm.*|bun|deno|store|staging|ignored.*|git|vite.*|astro|te?mp|.*cache.*|.+-\w{8})$/

/** By real folder. */
type Packages = ReadonlyMap<string, { readonly name: string }>

/** The links through which pnpm lets any package find these, as a framework finds its view engine. */
export function hoistedLinksOf(packages: Packages): Map<string, string> {
  const links = new Map<string, string>()
  for (const [folder, { name }] of packages) {
    const store = /^.*[\\/]node_modules[\\/]\.pnpm(?=[\\/])/.exec(folder)?.[0]
    if (store === undefined) continue
    for (const path of [join(store, 'node_modules', name), join(dirname(store), name)])
      if (statOf(path) !== undefined && realpathSync.native(path) === folder) links.set(path, folder)
  }
  return links
}

/**
 * The folders that a generator has written beside these packages, such as `node_modules/.prisma`.
 *
 * @param which `used` leaves out those to which none of these packages refers
 */
export async function generatedFoldersOf(packages: Packages, which: 'all' | 'used'): Promise<Dependency[]> {
  const generated: Dependency[] = []
  for (const [modules, neighbours] of Map.groupBy(packages, ([folder]) => modulesFolderOf(folder))) {
    if (modules === undefined) continue
    for (const entry of readdirSync(modules, { withFileTypes: true })) {
      const { name } = entry
      if (!entry.isDirectory() || !name.startsWith('.') || NOT_GENERATED.test(name)) continue
      const folder = join(modules, name)
      if (which === 'all' || (await isUsed(name, new Map(neighbours)))) generated.push({ name, path: folder, folder })
    }
  }
  return generated
}

/** Whether a hidden folder is named after a package, or in a script at the top of one. */
async function isUsed(hidden: string, packages: Packages): Promise<boolean> {
  if (packages.values().some(({ name }) => name.split(/[@/]/).includes(hidden.slice(1)))) return true
  for (const folder of packages.keys()) {
    const scripts = readdirSync(folder).filter((name) => /\.[cm]?js$/.test(name))
    for (const file of scripts.map((name) => join(folder, name)).filter(isFile)) {
      await pace()
      const content = readFileSync(file)
      if (["'", '"', '/'].some((before) => content.includes(before + hidden))) return true
    }
  }
  return false
}
