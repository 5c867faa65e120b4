// Adds other platforms' optional packages to package-lock.json. Run `npm run lock` after `npm install` changes it.
//
// npm omits optional packages that the registry does not serve, as happens with a partial mirror. `npm ci` then rejects
// the incomplete lockfile on every platform.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run-command.ts'

interface Entry {
  version?: string
  dev?: boolean
  optional?: boolean
  os?: string[]
  cpu?: string[]
  libc?: string[]
  optionalDependencies?: Record<string, string>
}

const systems = ['aix', 'android', 'darwin', 'freebsd', 'linux', 'netbsd', 'openbsd', 'openharmony', 'sunos', 'win32']
const processors = ['arm', 'arm64', 'ia32', 'loong64', 'ppc64', 'riscv64', 's390x', 'x64']

/** Only an exact version can be resolved without the registry. */
const exactVersion = /^\d+\.\d+\.\d+(-[\w.]+)?$/

const file = join(root, 'package-lock.json')
const lock = JSON.parse(readFileSync(file, 'utf8')) as { packages: Record<string, Entry> }

const added: string[] = []
for (const [path, entry] of Object.entries(lock.packages)) {
  for (const [name, version] of Object.entries(entry.optionalDependencies ?? {})) {
    if (path === '' || find(path, name) !== undefined) continue
    const platform = platformOf(name)
    if (!exactVersion.test(version) || platform === undefined) {
      throw new Error(
        `${path} wants ${name}@${version}, which the lockfile lacks and whose name does not show its platform`,
      )
    }
    const top = `node_modules/${name}`
    const place = lock.packages[top] === undefined ? top : `${path}/${top}`
    const { os, cpu, libc } = platform
    // Keys are in npm's order, so that npm does not rewrite the file.
    lock.packages[place] = { version, cpu, ...(entry.dev && { dev: true }), ...(libc && { libc }), optional: true, os }
    added.push(`${name}@${version}`)
  }
}

const [own, ...others] = Object.entries(lock.packages)
if (own === undefined) throw new Error('package-lock.json names no packages: run `npm install` first')
const sorted = others.toSorted(([a], [b]) => a.localeCompare(b, 'en'))
writeFileSync(file, `${JSON.stringify({ ...lock, packages: Object.fromEntries([own, ...sorted]) }, null, 2)}\n`)
console.log(added.length === 0 ? 'package-lock.json is complete' : `added to package-lock.json:\n${added.join('\n')}`)

/** Resolves `name` from the package at `path`, as Node does. */
function find(path: string, name: string): string | undefined {
  for (let folder = path; ; folder = folder.slice(0, folder.lastIndexOf('/node_modules/'))) {
    const place = `${folder}/node_modules/${name}`
    if (lock.packages[place] !== undefined) return place
    if (!folder.includes('/node_modules/')) break
  }
  const top = `node_modules/${name}`
  return lock.packages[top] === undefined ? undefined : top
}

/** Parses the platform from a binary package's name, such as `binding-linux-arm64-musl`. */
function platformOf(name: string): { os: string[]; cpu: string[]; libc?: string[] } | undefined {
  const words = name.slice(name.indexOf('/') + 1).split('-')
  const os = systems.find((system) => words.includes(system))
  const cpu = processors.find((processor) => words.includes(processor))
  if (os === undefined || cpu === undefined) return undefined
  const platform = { os: [os], cpu: [cpu] }
  if (os !== 'linux') return platform
  if (words.some((word) => word.startsWith('musl'))) return { ...platform, libc: ['musl'] }
  if (words.some((word) => word.startsWith('gnu'))) return { ...platform, libc: ['glibc'] }
  return platform
}
