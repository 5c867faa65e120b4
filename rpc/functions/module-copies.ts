// Decides which copy of a module is served. A development server loads a new copy after each edit, which should take over.
// Next.js also loads a copy for its routes in production, which must not: nobody has set up that copy's variables.
import { pathToFileURL } from 'node:url'
import { logProgress } from '../../node/actor/log.ts'

/** Makes this process serve the declarations of one copy. */
type Install = () => void

/** For each result of `expose`, `entity` and `workflow`. */
const installsByModule = new WeakMap<object, Install>()
/** By namespace, the number of this process's actors that serve it. */
const servingActors = new Map<string, number>()

/**
 * Identifies the copy of the module that is calling `expose`. CommonJS passes a new `{ url }` each time, so its `module`
 * stands for it. A bundler's copy may have the same URL, but calls from another file.
 */
export function callingCopy(meta: { readonly url: string }): object {
  // A real `import.meta` has no prototype.
  if (Object.getPrototypeOf(meta) === null) return meta
  // The first two frames are this function and `expose`.
  const file = process.getBuiltinModule('node:util').getCallSites(3, { sourceMap: false })[2]?.scriptName
  if (file === undefined || pathToFileURL(file).href !== meta.url) return meta
  return process.getBuiltinModule('node:module').createRequire(meta.url).cache[file] ?? meta
}

/** Whether a later copy of a module must leave its served declarations as they are. */
export function keepsServedCopy(namespace: string): boolean {
  return servingActors.has(namespace) && isProduction()
}

/** Lets {@link serveCopies} return to this copy. */
export function recordCopy(module: object, install: Install): void {
  installsByModule.set(module, install)
}

export function installCopy(module: object): void {
  installsByModule.get(module)?.()
}

/** Logs what has become of a new copy or object of a served namespace. Tests replace those on purpose. */
export function logIfServed(namespace: string, message: string): void {
  if (servingActors.has(namespace) && process.env['NODE_ENV'] !== 'test') logProgress('rpc', message)
}

/** Notes that an actor serves these copies, until the returned function is called. */
export function serveCopies(modules: readonly { readonly namespace?: string | undefined }[]): () => void {
  // A route's copy may have loaded between the server's import and its start.
  if (isProduction()) for (const module of modules) installCopy(module)
  const namespaces = modules.flatMap(({ namespace }) => namespace ?? [])
  countActors(namespaces, 1)
  return () => countActors(namespaces, -1)
}

function countActors(namespaces: readonly string[], change: 1 | -1): void {
  for (const namespace of namespaces) {
    const actors = (servingActors.get(namespace) ?? 0) + change
    if (actors === 0) servingActors.delete(namespace)
    else servingActors.set(namespace, actors)
  }
}

function isProduction(): boolean {
  return process.env['NODE_ENV'] === 'production'
}
