// The flags of `up`. It reuses none, but refuses to drop those that guard the host or its data.
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { recallHostStore, rememberHostStore, requireReplaced } from '../../durable/routing/store-memory.ts'
import { openSchema, openStore } from '../../durable/store/open-store.ts'
import { defaultStore, showStore } from '../../durable/store/store-url.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { openPrivateDirectory, replacePrivateFile } from '../../node/files/private-files.ts'
import { isHostAddress } from '../../node/input/is-host-address.ts'
import * as v from '../../node/input/shapes.ts'
import { badOption } from '../kit/command-error.ts'
import { visible } from '../kit/output/text.ts'
import { readDashboardAddress } from '../dashboard/read-address.ts'
import type { MembershipOptions } from '../declare/membership.ts'

const FILE = 'up-flags.json'
/** How long `up` waits for the id of its store. It then leaves the comparison to the replicas. @limit Internal */
const STORE_ID_MS = 5_000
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

/**
 * Refuses a start that would open the host or change its store unasked. Returns the id of its store, if that is known.
 *
 * @throws CommandError `BAD_OPTION`, or GreenroomError `STORE_MISMATCH`
 */
export async function checkRestart(mesh: string, { grants, store }: MembershipOptions['up']): Promise<string> {
  const last = await readFlags(mesh)
  if (grants === undefined && last?.get('--grants') === 'required')
    throw badOption('the last start had --grants required: give it again, or --grants open to serve all members')
  const url = store ?? defaultStore(mesh)
  const lastUrl = last && showStore(last.get('--store') ?? defaultStore(mesh))
  const { id: remembered, isOfUrl } = await recallHostStore(mesh, url)
  const id = await waitAtMost(STORE_ID_MS, findId(url, isOfUrl))
  // The last start may have stored no id. Only a file can be opened without the hidden parts of its URL.
  const lastId = remembered || (lastUrl?.startsWith('sqlite:') === true && (await findId(lastUrl, false)))
  const former = lastId || (store === undefined && lastUrl !== url && lastUrl) || ''
  if (id === undefined) return lastId || ''
  if (former !== '' && former !== id)
    requireReplaced(former, `${showStore(url)} is not the store that the last start had at ${lastUrl ?? 'its URL'}`)
  return id
}

/** What to say if the last start had other flags that this one lacks. Without `--listen`, for example, it opens a port. */
export async function describeDroppedFlags(
  mesh: string,
  options: MembershipOptions['up'],
): Promise<string | undefined> {
  const given = new Set(['--grants', '--store', ...settingsOf(options).map(([flag]) => flag)])
  // This flag implies the other.
  if (given.has('--allow-code')) given.add('--allow-spawn')
  const dropped = [...((await readFlags(mesh))?.keys() ?? [])].filter((flag) => !given.has(flag!))
  return dropped.length === 0
    ? undefined
    : `the last start also had ${visible(dropped.join(', '))}; this one runs without`
}

/** An empty string if there is no store at the URL. Undefined if only a replica can tell. */
async function findId(url: string, isAsBefore: boolean): Promise<string | undefined> {
  if (url.startsWith('file:')) return undefined
  if (url === 'memory:') return ''
  // The file of the last start may be on a disk that is mounted later.
  if (url.startsWith('sqlite:') && !existsSync(url.slice('sqlite:'.length))) return isAsBefore ? undefined : ''
  try {
    await using schema = await openSchema(url, { create: false })
    if ((await schema.applied()) === 0) return ''
    await using store = await openStore(url, { create: false })
    return store.id
  } catch (error) {
    areaLog('store').info(`the store is checked when a replica starts, because ${describeError(error)}`)
    return undefined
  }
}

/** The root works without this, so a failure is only logged. */
export async function storeFlags(mesh: string, options: MembershipOptions['up'], id: string): Promise<void> {
  const { store } = options
  const flags = settingsOf({ ...options, ...(store && { store: showStore(store) }) }).map((words) => words.flat())
  try {
    await replacePrivateFile(join(await openPrivateDirectory(meshPaths(mesh).kept), FILE), JSON.stringify(flags))
    await rememberHostStore(mesh, store ?? defaultStore(mesh), id)
  } catch (error) {
    areaLog('discovery').info(`the flags of this start could not be stored: ${describeError(error)}`)
  }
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

/** Undefined before the first start. A damaged file may have required grants. */
async function readFlags(mesh: string): Promise<Map<string | undefined, string | undefined> | undefined> {
  // A start that cannot read the state directory has stored nothing there either.
  const text = await readFile(join(meshPaths(mesh).kept, FILE), 'utf8').catch(() => undefined)
  if (text === undefined) return undefined
  const flags = v.tryReadJson(v.list(v.list(v.string)), text) ?? [['--grants', 'required']]
  return new Map(flags.map(([flag, value]) => [flag, value]))
}
