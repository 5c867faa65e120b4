import { runInNewContext } from 'node:vm'
import { BUILTIN_URL, exportedNamespaces, exposedNamespace, namespacesAt } from '../../rpc/functions/exposed.ts'
import type { BootModule } from '../../nursery/process/boot-message.ts'
import { missingNamespace } from '../../nursery/process/missing-code.ts'

/**
 * Imports a child's modules in order, and returns the namespaces to serve.
 *
 * @param onImport gets the URL that is being imported, and `undefined` after the last, so that a failure can name it
 * @throws InvalidArgument when one does not expose the expected namespace
 * @throws whatever a module throws
 */
export async function importModules(
  modules: readonly BootModule[],
  onImport: (url: string | undefined) => void,
): Promise<string[]> {
  const namespaces: string[] = []
  for (const one of modules) {
    onImport(one.url)
    namespaces.push(...(await importModule(one)))
  }
  onImport(undefined)
  return namespaces
}

async function importModule({ url, namespace, servesExports }: BootModule): Promise<readonly string[]> {
  if (namespace !== undefined && (url === BUILTIN_URL || exposedNamespace(namespace) !== undefined)) return [namespace]
  const exports = await importFile(url)
  const own = namespace === undefined ? namespacesAt(url) : [namespace]
  const namespaces = servesExports === true ? [...new Set([...own, ...exportedNamespaces(exports)])] : own
  if (namespaces.length > 0 && namespaces.every((one) => exposedNamespace(one) !== undefined)) return namespaces
  const what = namespace === undefined ? 'anything' : `'${namespace}'`
  const orExport = servesExports === true ? ' or re-export what expose() or entity() returns' : ''
  throw missingNamespace(
    `${what} when imported here: call expose() at its top level${orExport}, using this copy of greenroom ('npm ls greenroom' shows whether there are several)`,
  )
}

async function importFile(url: string): Promise<object> {
  try {
    return (await import(url)) as object
  } catch (error) {
    if (error instanceof SyntaxError) revealPlace(error)
    throw error
  }
}

/** Node knows the file and line of an ES module's syntax error, but adds them to the stack only if a script throws it. */
function revealPlace(error: SyntaxError): void {
  const { stack } = error
  const filename = 'greenroom:rethrow'
  try {
    runInNewContext('throw error', { error }, { filename })
  } catch {
    // An error without such a place, as from JSON.parse, gets that of this script.
    if (error.stack?.startsWith(filename) === true) Reflect.set(error, 'stack', stack)
  }
}
