// The flags of `up`. It remembers none, but says which ones it had, because a root without --allow-spawn looks healthy.
import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { showStore } from '../../durable/store/store-url.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { openPrivateDirectory, readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import { isHostAddress } from '../../node/input/is-host-address.ts'
import * as v from '../../node/input/shapes.ts'
import { badOption } from '../kit/command-error.ts'
import { readDashboardAddress } from '../dashboard/read-address.ts'
import type { MembershipOptions } from '../declare/membership.ts'
import { visible } from '../kit/output/text.ts'

const FILE = 'up-flags.json'
const MAX_FILE_BYTES = 64 * 1024
/** They choose the mesh or concern one start only. An invitation must not be stored. */
const NOT_SETTINGS = new Set(['mesh', 'context', 'json', 'detach', 'join'])
const DEFAULTS: Readonly<Record<string, unknown>> = { port: 4001, history: true }

/** @throws CommandError `BAD_OPTION` for a flag that lacks another */
export function checkUpOptions(options: MembershipOptions['up']): void {
  if (!isHosting(options) && (options.maxActors ?? options.maxActorsPerPeer) !== undefined)
    throw badOption('--max-actors and --max-actors-per-peer require --allow-spawn or --allow-code')
  if (options.allowCode === undefined && options.codeCacheMb !== undefined)
    throw badOption('--code-cache-mb requires --allow-code')
  if (options.allowCode === undefined && options.proxyAddress !== undefined)
    throw badOption('--proxy-address requires --allow-code')
  if (options.proxyAddress !== undefined && !isHostAddress(options.proxyAddress))
    throw badOption('--proxy-address takes an IP address or a DNS name without a port, such as 10.0.0.5')
  if (options.gateway === undefined && options.gatewayAnnounce !== undefined)
    throw badOption('--gateway-announce requires --gateway')
  if (options.dashboard === undefined && options.act === true) throw badOption('--act requires --dashboard')
  if (typeof options.dashboard === 'string') readDashboardAddress(options.dashboard)
}

export function isHosting({ allowSpawn, allowCode }: MembershipOptions['up']): boolean {
  return allowSpawn !== undefined || allowCode === true
}

/** The arguments after `up` that give these settings again. They name neither the mesh nor an invitation. */
export function upArguments(options: MembershipOptions['up']): string[] {
  return settingsOf(options).flatMap(([flag, values]) => {
    if (values === undefined) return [flag]
    // A list is split at commas outside double quotes.
    const texts = Array.isArray(values) ? values.map((one) => (one.includes(',') ? `"${one}"` : one)) : [values]
    return texts.flatMap((text) => (text.startsWith('-') ? [`${flag}=${text}`] : [flag, text]))
  })
}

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

/** A stored `--store` may still have its password, if the URL was misspelt. */
function withoutPassword(words: readonly string[]): readonly string[] {
  const [flag, url] = words
  return flag === '--store' && url !== undefined ? [flag, showStore(url)] : words
}

/** Each flag with its values in one word, for messages. */
function flagsOf(options: MembershipOptions['up']): string[][] {
  const { store, profile, ...others } = options
  // Leaving out `--profile lan` seldom changes anything.
  const shown = {
    ...others,
    ...(store && { store: showStore(store) }),
    ...(profile && profile !== 'lan' && { profile }),
  }
  return settingsOf(shown).map(([flag, values]) => (values === undefined ? [flag] : [flag, [values].flat().join()]))
}

/** Each flag that is not at its default, with its value or values if it takes any. */
function settingsOf(options: MembershipOptions['up']): [flag: string, values?: string | string[]][] {
  return Object.entries(options).flatMap(([name, value]): ReturnType<typeof settingsOf> => {
    if (NOT_SETTINGS.has(name) || value === undefined || value === DEFAULTS[name]) return []
    const flag = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
    if (typeof value === 'boolean') return [[`--${value ? '' : 'no-'}${flag}`]]
    return [[`--${flag}`, Array.isArray(value) ? value : String(value)]]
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
