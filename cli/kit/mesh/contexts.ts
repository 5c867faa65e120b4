import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { replacePrivateFile } from '../../../node/files/private-files.ts'
import { decodeText } from '../../../node/input/decode-text.ts'
import { configDirectory, isOwn, othersMay } from '../../../node/system/platform.ts'
import * as v from '../../../node/input/shapes.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { parseJson } from '../input/parse-json.ts'

/** Saved contexts. @limit Tests and the command */
export const MAX_CONTEXTS = 256
/** Maximum size of the contexts file. */
export const MAX_CONTEXTS_BYTES = 64 * 1024

const NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/

const fileShape = v.object({ current: v.lenient(v.string), contexts: v.entries(v.unchecked()) })
const contextShape = v.object({ mesh: v.string })

/** The user's named shortcuts for meshes, and the default among them. */
export interface Contexts {
  readonly current: string | undefined
  /** The mesh of each context, by its name. */
  readonly meshes: ReadonlyMap<string, string>
}

/** The path follows the XDG base directory specification. */
export function contextsFile(): string {
  return join(configDirectory(), 'greenroom', 'contexts.json')
}

/** @throws CommandError `CONTEXTS_UNUSABLE` when the file is invalid, or another user could have written it */
export function readContexts(): Contexts {
  const file = contextsFile()
  const bytes = readOwn(file)
  if (bytes === undefined) return { current: undefined, meshes: new Map() }
  const { current, contexts } = parse(bytes, file)
  const meshes = new Map<string, string>()
  for (const [name, context] of contexts) {
    const mesh = v.tryRead(contextShape, context)?.mesh
    if (!NAME.test(name) || mesh === undefined) throw unusable(file, `context '${name.slice(0, 64)}' names no mesh`)
    meshes.set(name, mesh)
  }
  return { current: current !== undefined && meshes.has(current) ? current : undefined, meshes }
}

/** Replaces the contexts file atomically. */
export async function saveContexts({ current, meshes }: Contexts): Promise<void> {
  if (meshes.size > MAX_CONTEXTS)
    throw new CommandError(
      'TOO_MANY_CONTEXTS',
      EXIT.failed,
      `the limit is ${MAX_CONTEXTS} contexts: remove one with 'greenroom context remove <name>'`,
    )
  const file = contextsFile()
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  const contexts = Object.fromEntries([...meshes].map(([name, mesh]) => [name, { mesh }]))
  await replacePrivateFile(file, `${JSON.stringify({ current: current ?? null, contexts }, null, 2)}\n`)
}

/** @throws CommandError `BAD_NAME` */
export function checkContextName(name: string): void {
  if (NAME.test(name)) return
  throw new CommandError(
    'BAD_NAME',
    EXIT.usage,
    `a context name must be 1 to 64 letters, digits, '.', '_' or '-', not beginning with a dot, got '${name.slice(0, 64)}'`,
  )
}

/** @throws CommandError `NO_CONTEXT`, listing the known contexts */
export function meshOf({ meshes }: Contexts, name: string): string {
  const mesh = meshes.get(name)
  if (mesh !== undefined) return mesh
  const known = meshes.size === 0 ? 'there is none' : `there are ${[...meshes.keys()].join(', ')}`
  throw new CommandError(
    'NO_CONTEXT',
    EXIT.usage,
    `no context is called '${name}': ${known}; 'greenroom context add ${name} <mesh or invitation>' makes it`,
    { contexts: [...meshes.keys()] },
  )
}

function readOwn(file: string): Uint8Array | undefined {
  try {
    const stat = statSync(file)
    const { size, uid } = stat
    if (!isOwn(stat)) throw unusable(file, `it belongs to user ${uid}`)
    if (othersMay('write', stat)) throw unusable(file, `others may write it: run chmod 600 ${file}`)
    if (size > MAX_CONTEXTS_BYTES) throw unusable(file, `it has ${size} bytes, more than ${MAX_CONTEXTS_BYTES}`)
    return readFileSync(file)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw error
  }
}

function parse(bytes: Uint8Array, file: string): v.Infer<typeof fileShape> {
  try {
    const value = parseJson(decodeText(bytes, 'the file'))
    return v.read(fileShape, value, () => new Error('it has no object "contexts"'))
  } catch (error) {
    throw unusable(file, `it cannot be read: ${(error as Error).message.split('\n')[0]}`)
  }
}

function unusable(file: string, why: string): CommandError {
  return new CommandError(
    'CONTEXTS_UNUSABLE',
    EXIT.failed,
    `the contexts in ${file} cannot be used: ${why}; fix the file, or delete it and add them again`,
  )
}
