// A worker loads about a thousand modules, and resolving their imports takes longer than compiling them: Node asks
// the disk about each import, and vitest reports it to its main process. This hook spares both most of that work.
import { existsSync } from 'node:fs'
import { registerHooks, type ResolveFnOutput, type ResolveHookSync } from 'node:module'

const checkout = new URL('../..', import.meta.url).href
/** The folder of the installed package that a file belongs to. */
const PACKAGE = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+\//

/** Node's answers, by what was imported. */
const answers = new Map<string, ResolveFnOutput>()
/** Node's answers for the format of a file, which depends only on its folder and its extension. */
const formats = new Map<string, ResolveFnOutput['format']>()

const resolve: ResolveHookSync = (specifier, context, next) => {
  const { parentURL = '', conditions } = context
  if (!parentURL.startsWith(checkout) || !conditions.includes('import')) return next(specifier, context)

  const remembered = (key: string, find: () => ResolveFnOutput): ResolveFnOutput => {
    const { url, format } = answers.get(key) ?? find()
    answers.set(key, { url, format })
    return { url, format, shortCircuit: true }
  }
  if (/^(node:)?[@\w][^:]*$/.test(specifier))
    return remembered(`${specifier} ${PACKAGE.exec(parentURL)?.[0] ?? checkout}`, () => next(specifier, context))
  if (!/^\..*\.[jt]s$/.test(specifier)) return next(specifier, context)

  const file = new URL(specifier, parentURL)
  return remembered(file.href, () => {
    const kind = file.href.replace(/[^/]*(?=\.[jt]s$)/, '*')
    if (formats.has(kind) && existsSync(file)) return { url: file.href, format: formats.get(kind) }
    const answer = next(specifier, context)
    if (answer.url === file.href) formats.set(kind, answer.format)
    return answer
  })
}

let isRegistered = false

/** Adds the hook to this process, unless it has it already. */
export function speedUpImports(): void {
  if (isRegistered) return
  isRegistered = true
  registerHooks({ resolve })
}
