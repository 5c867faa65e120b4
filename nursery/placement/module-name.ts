import { inspect } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { BUILTIN_URL, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { packagePath } from '../../rpc/functions/package-path.ts'
import { MAX_MODULE_NAME, MAX_PLACED_MODULES, type ModuleName } from './spawn-protocol.ts'

/** The name of every module that greenroom itself serves. A host of the last release finds no such file, and refuses. */
export const BUILTIN_MODULE_NAME = 'greenroom/built-in'

/**
 * Names a module by package and path, because its absolute path differs between hosts. A module of an unnamed package
 * is named relative to the hosting root's directory.
 *
 * @throws InvalidArgument if the module is not in a package or its name is too long
 */
export function moduleName(module: ExposedModule | string): ModuleName {
  if (typeof module === 'string') return { name: checkModuleName(module), namespace: undefined }
  const { url, namespace } = module
  if (url === BUILTIN_URL) return { name: BUILTIN_MODULE_NAME, namespace }
  if (!url.startsWith('file:'))
    throw new InvalidArgument(
      `module '${namespace}' is not a file (${url}): other hosts find modules by package and path`,
    )
  const { name, path } = packagePath(url)
  return { name: checkModuleName(`${name ?? '.'}/${path}`), namespace }
}

/** @throws InvalidArgument unless the name is a relative path that stays inside its package or directory */
export function checkModuleName(name: unknown): string {
  const isName = typeof name === 'string' && name !== '' && name.length <= MAX_MODULE_NAME
  if (!isName || /^[/\\]|:|\\|\0/.test(name) || /(^|\/)\.\.(\/|$)/.test(name))
    throw new InvalidArgument(
      `a module on another host must be named by package and path, as in 'some-package/worker.js', or as './worker.js' below the hosting root's directory, in at most ${MAX_MODULE_NAME} characters; got ${inspect(name, { maxStringLength: 64 })}`,
    )
  return name
}

/** @throws InvalidArgument if there are too many modules or one cannot be named */
export function moduleNames(modules: readonly (ExposedModule | string)[]): ModuleName[] {
  if (modules.length > MAX_PLACED_MODULES)
    throw new InvalidArgument(
      `an actor on another host can have at most ${MAX_PLACED_MODULES} modules, got ${modules.length}`,
    )
  return modules.map(moduleName)
}
