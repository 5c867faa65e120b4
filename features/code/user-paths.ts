import { sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import type { BootFailure } from '../../nursery/runtime/feature.ts'
import type { Shipped } from './shipped.ts'
import { treeFolder } from './store/layout.ts'

const LEFT_OUT = '. If the project has that file, add it to greenroom.include in package.json'

/** Returns a function that replaces the store's trees by the project folder, in file URLs and in paths. */
export function userPaths({ store, project }: Shipped): (text: string) => string {
  const trees = `${treeFolder(store, '')}${sep}`
  const asUrl = anyTreeIn(pathToFileURL(trees).href)
  const asPath = anyTreeIn(trees)
  const folder = projectPath(project)
  return (text) => text.replace(asUrl, () => project).replace(asPath, () => folder)
}

/** The project may be on another kind of system. @throws TypeError unless it is a file URL */
export function projectPath(project: string): string {
  return fileURLToPath(project, { windows: /^file:\/\/(?:[^/]|\/[a-z]:)/i.test(project) })
}

/** Makes this actor's stacks show the user's paths. It changes `Error`, so only a child may call it. */
export function showUserPathsInStacks(shipped: Shipped): void {
  const show = userPaths(shipped)
  const prepare = Error.prepareStackTrace.bind(Error)
  Error.prepareStackTrace = (error, frames) => {
    const stack = prepare(error, frames) as string
    // The message keeps the store's path: a file that is missing there may well exist in the project.
    const message = stack.split('\n    at ', 1)[0]!
    const isLeftOut = message.includes('ENOENT') && show(message) !== message
    return `${message}${isLeftOut ? LEFT_OUT : ''}${show(stack.slice(message.length))}`
  }
}

/** Such as `greenroom 0.3.0 on Node 24.2.0`. */
export function ownVersions(): string {
  return `greenroom ${GREENROOM_VERSION} on Node ${process.versions.node}`
}

/** Puts the user's paths into the failure, and adds what may differ from the user's machine. */
export function explainBootFailure(shipped: Shipped, { error, module }: BootFailure): BootFailure {
  const show = userPaths(shipped)
  // Some errors have read-only fields.
  if (error instanceof Error)
    for (const field of ['stack', 'message'] as const) Reflect.set(error, field, show(error[field] ?? ''))
  const sender = shipped.sentWith === undefined ? '' : `, the sender ${shipped.sentWith}`
  const advice = ` (shipped code; the host has ${ownVersions()}${sender})${cureFor(error)}`
  return { error, module: module && show(module), advice }
}

function cureFor(error: unknown): string {
  const { code = '', message = '' } = (error ?? {}) as Partial<NodeJS.ErrnoException>
  if (code === 'ENOENT') return LEFT_OUT
  if (/^(?:ERR_)?MODULE_NOT_FOUND$/.test(code))
    return /^Cannot find (?:package|module '[^./])/.test(message)
      ? ". Install it in the project; 'greenroom ship --list' shows what is sent. Path aliases need a compiler"
      : LEFT_OUT
  return /^ERR_(?:UNSUPPORTED_TYPESCRIPT_SYNTAX|UNKNOWN_FILE_EXTENSION)$/.test(code)
    ? '. Hosts load TypeScript with plain Node: compile it, and ship the output'
    : ''
}

function anyTreeIn(trees: string): RegExp {
  return new RegExp(String.raw`${trees.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)}[0-9a-f]{64}[/\\]`, 'g')
}
