import { existsSync } from 'node:fs'
import { basename, isAbsolute, join, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import type { BootFailure } from '../../nursery/runtime/feature.ts'
import type { Shipped } from './shipped.ts'
import { treeFolder } from './cache/layout.ts'

const LEFT_OUT = '. If the project has that file, add it to greenroom.include in package.json'

/** Returns a function that replaces the store's trees and the working copy by the project folder, in file URLs and in paths. */
export function userPaths(shipped: Shipped): (text: string) => string {
  const { project } = shipped
  const asUrl = anyTopOf(shipped, (path) => pathToFileURL(path).href)
  const asPath = anyTopOf(shipped, String)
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
    // A library's error may quote Node's message, and lack its code.
    const cure = message.includes('ENOENT') ? cureForMissingFile(shipped, error) : ''
    return `${message}${cure}${show(stack.slice(message.length))}`
  }
}

/** As in `greenroom VERSION on Node VERSION`. */
export function ownVersions(): string {
  return `greenroom ${GREENROOM_VERSION} on Node ${process.versions.node}`
}

/** Puts the user's paths into the failure, and adds what may differ from the user's machine. */
export function explainBootFailure(shipped: Shipped, { error, module }: BootFailure): BootFailure {
  const show = userPaths(shipped)
  const cure = cureFor(shipped, error)
  // Some errors have read-only fields.
  if (error instanceof Error)
    for (const field of ['stack', 'message'] as const) Reflect.set(error, field, show(error[field] ?? ''))
  const sender = shipped.sentWith === undefined ? '' : `, the sender ${shipped.sentWith}`
  const advice = ` (shipped code; the host has ${ownVersions()}${sender})${cure}`
  return { error, module: module && show(module), advice }
}

function cureFor(shipped: Shipped, error: unknown): string {
  const { code = '', message = '', url } = (error ?? {}) as Partial<NodeJS.ErrnoException & { url: string }>
  if (code === 'ENOENT') return cureForMissingFile(shipped, error as NodeJS.ErrnoException)
  const withTsx = shipped.copy === undefined ? '' : ', or deploy the folder with a start script that runs tsx'
  const compile = `compile it and ship the output${withTsx}`
  if (/^ERR_(?:UNSUPPORTED_TYPESCRIPT_SYNTAX|UNKNOWN_FILE_EXTENSION)$/.test(code))
    return `. Hosts load TypeScript with plain Node: ${compile}`
  if (!/^(?:ERR_)?MODULE_NOT_FOUND$/.test(code)) return ''
  // Node has one code for a missing package and a missing file. Only its message tells them apart.
  if (/^Cannot find (?:package|module '[^./])/.test(message))
    return `. Install it in the project; 'greenroom deploy FILE --dry-run' shows what is sent. If the code has path aliases, ${compile}`
  return url?.startsWith('file:') === true ? cureForPath(shipped, fileURLToPath(url)) : LEFT_OUT
}

function cureForMissingFile(shipped: Shipped, { path, syscall, message }: NodeJS.ErrnoException): string {
  // A library's own error may only quote Node's.
  const file = typeof path === 'string' ? path : /ENOENT[^']*'([^']+)'/.exec(message)?.[1]
  if (file === undefined) return ''
  if (isAbsolute(file)) return cureForPath(shipped, file)
  // A bare command is sought in PATH.
  if (syscall?.startsWith('spawn') === true && basename(file) === file) return ''
  const directory = workingDirectory()
  if (pathInProject(shipped, directory + sep) !== undefined) return cureForPath(shipped, join(directory, file))
  const orFolder = shipped.copy === undefined ? '' : ', or deploy the folder, which runs in its own root'
  return `. A relative path starts at the host's working directory, not in the project: build it from import.meta.dirname${orFolder}`
}

function cureForPath(shipped: Shipped, file: string): string {
  const path = pathInProject(shipped, file)
  // If it exists, the error is about another path, such as the target of a rename.
  if (path === undefined || existsSync(file)) return ''
  const wasSent = existsSync(join(treeFolder(shipped.store, shipped.version), path))
  return wasSent ? '. That file was sent, and has been removed on the host since' : LEFT_OUT
}

function pathInProject(shipped: Shipped, file: string): string | undefined {
  const path = file.replace(anyTopOf(shipped, String), '')
  return path === file ? undefined : path
}

function workingDirectory(): string {
  try {
    return process.cwd()
  } catch {
    // It was removed, and formatting a stack must not throw.
    return ''
  }
}

/** Matches the working copy and each tree of the store, with the final separator. @param form turns a path into the sought text */
function anyTopOf({ store, copy }: Shipped, form: (path: string) => string): RegExp {
  const literal = (folder: string): string => RegExp.escape(form(folder + sep))
  const anyTree = String.raw`${literal(treeFolder(store, ''))}[0-9a-f]{64}[/\\]`
  return new RegExp(copy === undefined ? anyTree : `${anyTree}|${literal(copy)}`, 'g')
}
