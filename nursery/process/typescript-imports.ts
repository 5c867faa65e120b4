import module from 'node:module'

const TYPESCRIPT_FILE = /\.[cm]?tsx?($|[?#])/
const UNRESOLVED = new Set(['ERR_MODULE_NOT_FOUND', 'ERR_UNSUPPORTED_DIR_IMPORT'])
const NEEDS_COMPILER = new Set([...UNRESOLVED, 'ERR_UNKNOWN_FILE_EXTENSION'])

let isRegistered = false

/**
 * Lets TypeScript files import `./x.ts` as `./x.js` or `./x`, if any of `urls` is TypeScript.
 *
 * A test runner resolves such imports in the root, but a child runs on plain Node. The hook is process-wide, so only
 * children call this. Imports that Node resolves by itself are unchanged.
 */
export function resolveTypeScriptImports(urls: readonly string[]): void {
  if (isRegistered || !urls.some((url) => TYPESCRIPT_FILE.test(url))) return
  isRegistered = true
  module.registerHooks({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context)
      } catch (error) {
        const isLocal = specifier.startsWith('.') && TYPESCRIPT_FILE.test(context.parentURL ?? '')
        if (!isLocal || !UNRESOLVED.has(codeOf(error))) throw error
        for (const source of [specifier.replace(/\.([cm]?)js$/, '.$1ts'), `${specifier}.ts`, `${specifier}/index.ts`]) {
          try {
            return next(source, context)
          } catch {
            // The first error names the import as it was written.
          }
        }
        throw error
      }
    },
  })
}

/** Text to append to a boot failure if a TypeScript compiler might have loaded the module, else an empty string. */
export function compilerAdvice(url: string | undefined, error: unknown): string {
  if (!TYPESCRIPT_FILE.test(url ?? '')) return ''
  if ((error as Error | undefined)?.name !== 'SyntaxError' && !NEEDS_COMPILER.has(codeOf(error))) return ''
  return `. Actors load TypeScript with plain Node. If the module needs a compiler (enums, path aliases, types imported without 'type'), start Node with --import tsx; in vitest, set test.execArgv to ['--import', 'tsx']`
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException | undefined)?.code ?? ''
}
