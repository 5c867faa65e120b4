import { InvalidArgument } from '../../node/errors/errors.ts'
import { exposedNamespace, namespacesAt } from '../../rpc/functions/exposed.ts'
import type { BootModule } from '../../nursery/process/boot-message.ts'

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

async function importModule({ url, namespace }: BootModule): Promise<readonly string[]> {
  if (namespace !== undefined && exposedNamespace(namespace) !== undefined) return [namespace]
  await import(url)
  const namespaces = namespace === undefined ? namespacesAt(url) : [namespace]
  if (namespaces.length > 0 && namespaces.every((one) => exposedNamespace(one) !== undefined)) return namespaces
  const what = namespace === undefined ? 'anything' : `'${namespace}'`
  throw new InvalidArgument(
    `it does not expose ${what} when imported here: call expose() at its top level, using this copy of greenroom ('npm ls greenroom' shows whether there are several)`,
  )
}
