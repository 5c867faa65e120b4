import { isRecord, type PackageJson } from '../../features/code/scan/resolver.ts'

/** The fields of a package.json that npm passes to its scripts. */
const PASSED_FIELDS = ['name', 'version', 'config', 'engines', 'bin'] as const

/** The variables `npm_package_*` of a package, except `npm_package_json`. */
export function packageVariables(json: PackageJson): [name: string, value: string][] {
  const { name, bin } = json
  // npm reads a lone path as the command with the package's name.
  const commands = typeof bin === 'string' && typeof name === 'string' ? { [name.replace(/^@.*\//, '')]: bin } : bin
  const paths = isRecord(commands) ? Object.entries(commands) : []
  const normal = Object.fromEntries(paths.map(([command, path]) => [command, String(path).replace(/^\.\//, '')]))
  return PASSED_FIELDS.flatMap((field) => flatten(`npm_package_${field}`, field === 'bin' ? normal : json[field]))
}

function flatten(name: string, value: unknown): [name: string, value: string][] {
  if (value === undefined) return []
  if (value === null || value === false) return [[name, '']]
  if (typeof value !== 'object') return [[name, typeof value === 'string' ? value : JSON.stringify(value)]]
  return Object.entries(value).flatMap(([key, part]) => flatten(`${name}_${key}`, part))
}
