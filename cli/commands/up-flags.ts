// `up` remembers no settings, but it says which ones it had, because a root without --allow-spawn looks healthy.
import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { showStore } from '../../durable/store/store-url.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { openPrivateDirectory, readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import type { MembershipOptions } from '../declare/membership.ts'
import { visible } from '../output/text.ts'

const FILE = 'up-flags.json'
const MAX_FILE_BYTES = 64 * 1024
/** They choose the mesh or concern one start only. An invitation must not be stored. */
const NOT_SETTINGS = new Set(['mesh', 'context', 'json', 'detach', 'join'])
const DEFAULTS: Readonly<Record<string, unknown>> = { port: 4001, profile: 'lan', history: true }

/** What to say if the last start had flags that this one lacks. */
export async function describeDroppedFlags(
  mesh: string,
  options: MembershipOptions['up'],
): Promise<string | undefined> {
  const given = new Set(flagsOf(options).map(([flag]) => flag))
  // This flag implies the other.
  if (given.has('--allow-code')) given.add('--allow-spawn')
  const dropped = (await readFlags(mesh)).filter(([flag]) => !given.has(flag))
  if (dropped.length === 0) return undefined
  return `the last start also had ${visible(dropped.flatMap(withoutPassword).join(' '))}; this one runs without`
}

/** The root works without this, so a failure is only logged. */
export async function storeFlags(mesh: string, options: MembershipOptions['up']): Promise<void> {
  try {
    const folder = await openPrivateDirectory(meshPaths(mesh).kept)
    await replacePrivateFile(join(folder, FILE), JSON.stringify(flagsOf(options)))
  } catch (error) {
    areaLog('discovery').info(`the flags of this start could not be stored: ${describeError(error)}`)
  }
}

/** Release 0.3.0 stored the password of some misspelt URLs. */
function withoutPassword(words: readonly string[]): readonly string[] {
  const [flag, url] = words
  return flag === '--store' && url !== undefined ? [flag, showStore(url)] : words
}

/** Each flag with its values. */
function flagsOf(options: MembershipOptions['up']): string[][] {
  return Object.entries({ ...options, store: options.store && showStore(options.store) }).flatMap(([name, value]) => {
    if (NOT_SETTINGS.has(name) || value === undefined || value === DEFAULTS[name]) return []
    const flag = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
    return [typeof value === 'boolean' ? [`--${value ? '' : 'no-'}${flag}`] : [`--${flag}`, [value].flat().join()]]
  })
}

/** A missing or damaged file counts as no flags. */
async function readFlags(mesh: string): Promise<readonly (readonly string[])[]> {
  try {
    const bytes = await readPrivateFile(join(meshPaths(mesh).kept, FILE), MAX_FILE_BYTES)
    return v.tryRead(v.list(v.list(v.string, Infinity, 1)), JSON.parse(new TextDecoder().decode(bytes))) ?? []
  } catch {
    return []
  }
}
