import { InvalidArgument } from '../../node/errors/errors.ts'
import { checkSetupFunction } from '../../nursery/process/setup-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type ExposedFunction, exposedNamespace, namespacesAt } from '../../rpc/functions/exposed.ts'

/**
 * Accepts `serve`, `shop#serve`, `my-package/shop#serve`, and the name under which the file exports an exposed function.
 *
 * @param url the deployed file
 */
export async function findMain({ discovery, self }: ActorRuntime, url: string, main: string): Promise<ExposedFunction> {
  const served = functionsOf(discovery.state.registry.get(self.id)?.modules ?? [])
  const exports = (await import(url)) as Record<string, unknown>
  // The file's own functions come first, so that a re-export cannot change what a stored --main means.
  const matches = [
    named(functionsOf(namespacesAt(url)), main),
    served.filter(({ call }) => call === exports[main]).slice(0, 1),
    named(served, main),
  ]
  const [found, other] = matches.find(({ length }) => length > 0) ?? []
  if (found === undefined || other !== undefined) {
    const ids = served.map(({ id }) => id).join(', ')
    throw new InvalidArgument(`--main ${main} must name one exposed function of ${ids}`)
  }
  checkSetupFunction(found, true)
  return found
}

function functionsOf(namespaces: readonly string[]): ExposedFunction[] {
  return namespaces.flatMap((namespace) => [...(exposedNamespace(namespace)?.values() ?? [])])
}

function named(functions: readonly ExposedFunction[], main: string): ExposedFunction[] {
  const exact = functions.filter(({ id }) => id === main)
  const ending = main.includes('#') ? `/${main}` : `#${main}`
  return exact.length > 0 ? exact : functions.filter(({ id }) => id.endsWith(ending))
}
