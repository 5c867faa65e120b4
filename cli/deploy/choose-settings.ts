import { isAbsolute, posix, relative, resolve } from 'node:path'
import { badOption } from '../kit/command-error.ts'
import { visible } from '../kit/output/text.ts'
import { METADATA_OPTIONS } from '../../discovery/records/metadata.ts'
import * as option from '../../node/input/option-types.ts'
import { unquote } from '../../node/input/unquote.ts'
import { MIN_MEMORY_MB } from '../../nursery/process/limits.ts'
import { outermost } from '../../features/code/copies/copy-spec.ts'
import type { Release, Settings } from '../../deploy/records/deployment.ts'
import { MAX_DOMAINS, toDomain } from '../../deploy/records/domains.ts'
import { isInnerPath, MAX_INSTANCES, MAX_PERSISTED } from '../../deploy/records/shapes.ts'
import { DEPLOYED_DRAIN_MS, scaled } from '../../deploy/waits.ts'
import type { DeployOptions } from './declare.ts'
import type { Source } from '../../deploy/rollout/source.ts'

type Options = DeployOptions['deploy']

/** All that the flags say about a release, except its variables. */
export type Chosen = Pick<Release, 'groups' | 'main' | 'drainMs' | 'stopFirst'> & { readonly settings: Settings }

/** Applies the flags to the latest release, and to the settings that stay. @throws CommandError, InvalidArgument */
export function chooseSettings(options: Options, source: Source, latest?: Release, before: Settings = {}): Chosen {
  const { isFolder, root } = source
  if (isFolder && options.main) throw badOption('--main is for a file: a folder runs its start script, or --command')
  if (!isFolder && options.command) throw badOption('--command is for a folder, as in: greenroom deploy . --command …')
  if (!isFolder && (options.releaseCommand || options.assets))
    throw badOption('--release-command and --assets are for a folder, as in: greenroom deploy . --assets dist/assets')
  const text = (script: string): string => script.trim()
  const assets =
    options.assets === false ? [] : change(before.assets, options.assets, (paths) => readPaths('--assets', paths, root))
  return {
    groups: change(latest?.groups, options.group, (groups) => METADATA_OPTIONS.groups(groups, '--group')) ?? [],
    main: isFolder ? undefined : change(latest?.main, options.main, unquote) || undefined,
    drainMs:
      change(latest?.drainMs, options.drain, (ms) => option.milliseconds(0)(ms, '--drain')) ??
      scaled(DEPLOYED_DRAIN_MS),
    stopFirst: options.stopFirst ?? latest?.stopFirst ?? false,
    settings: {
      command: isFolder ? change(before.command, options.command, text) || undefined : undefined,
      releaseCommand: isFolder ? change(before.releaseCommand, options.releaseCommand, text) || undefined : undefined,
      assets: isFolder ? assets : undefined,
      port: change(before.port, options.port, (port) => option.integer(1, 65_535)(port, '--port')),
      health: change(before.health, options.health, readHealthPath),
      healthOrigin: change(before.healthOrigin, options.health, readHealthOrigin),
      domains: change(before.domains, options.domain, readDomains),
      instances: change(before.instances, options.instances, readInstances),
      memoryMb: change(before.memoryMb, options.memory, readMemory),
      startMs: change(before.startMs, options.startTimeout, (ms) => option.milliseconds(1)(ms, '--start-timeout')),
      ...chooseFolders(options, before, root),
      envFiles: change(before.envFiles, options.envFile, (files) => files.map((file) => relative(root, resolve(file)))),
    },
  }
}

/** A flag that is left out keeps a setting, and its `--no-` form clears it. */
function change<Flag, T>(
  before: T | undefined,
  flag: Flag | false | undefined,
  read: (flag: Flag) => T,
): T | undefined {
  if (flag === undefined) return before
  return flag === false ? undefined : read(flag)
}

/** Each flag adds to its list, so that naming one folder never hides another. It takes its paths off the other list. */
function chooseFolders(options: Options, before: Settings, root: string): Pick<Settings, 'persist' | 'discard'> {
  const choose = (own: 'persist' | 'discard', other: 'persist' | 'discard'): string[] | undefined => {
    const taken = readPaths(`--${other}`, options[other] || [], root)
    const staying = options[own] === false ? [] : (before[own] ?? []).filter((path) => !taken.includes(path))
    const paths = readPaths(`--${own}`, [...staying, ...(options[own] || [])], root)
    return paths.length === 0 ? undefined : paths
  }
  return { persist: choose('persist', 'discard'), discard: choose('discard', 'persist') }
}

/** One instance needs no setting, and so no new release of greenroom on the host. */
function readInstances(count: number): number | undefined {
  return count === 1 ? undefined : option.integer(1, MAX_INSTANCES)(count, '--instances')
}

/** Accepts `/healthz`, `healthz` and a whole URL. */
function readHealthPath(text: string): string {
  const url = URL.parse(unquote(text), 'http://localhost')
  if (url === null || !url.pathname.startsWith('/')) throw badOption('--health takes a path, such as /healthz')
  return url.pathname + url.search
}

/** The scheme and host of a whole URL, unless they name this machine. */
function readHealthOrigin(text: string): string | undefined {
  const url = URL.parse(unquote(text))
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined
  return url.protocol === 'http:' && /^(localhost|127\.0\.0\.1|\[::1\])$/.test(url.hostname) ? undefined : url.origin
}

function readDomains(given: readonly string[]): string[] {
  const domains = [...new Set(given.flatMap((text) => text.trim().split(/\s+/)).map(readDomain))].toSorted()
  if (domains.length > MAX_DOMAINS) throw badOption(`--domain takes at most ${MAX_DOMAINS} domains`)
  return domains
}

/** Also accepts an address as a browser shows it. */
function readDomain(text: string): string {
  const name = text.replace(/^https?:\/\//i, '').replace(/\/$/, '')
  const domain = toDomain(name)
  if (domain !== undefined) return domain
  const lack = name.startsWith('*') ? 'and no wildcard, so list each name' : 'without a port or a path'
  throw badOption(`--domain takes a name such as shop.example.com, ${lack}: got '${visible(text)}'`)
}

/** Returns MiB. As in Docker and PM2, `M` and `MB` mean that too. */
function readMemory(text: string): number {
  const [, amount, unit = 'm'] = /^(\d{1,7}(?:\.\d+)?) *(?:([mg])i?b?)?$/.exec(unquote(text).toLowerCase()) ?? []
  const mb = Math.ceil(Number(amount) * (unit === 'g' ? 1_024 : 1))
  if (mb >= MIN_MEMORY_MB) return mb
  throw badOption(`--memory takes a size of at least ${MIN_MEMORY_MB}M, such as 512M or 2G`)
}

/** Returns the paths below the project's root, without those that another covers. */
function readPaths(flag: '--persist' | '--discard' | '--assets', given: readonly string[], root: string): string[] {
  const paths = given.map((written) => {
    const below = isAbsolute(written) ? relative(root, written) : written
    const path = posix.normalize(below.replaceAll('\\', '/')).replace(/\/$/, '')
    if (path.includes('*')) throw badOption(`${flag} takes no pattern: give a file or a folder in place of ${written}`)
    // In a workspace, a program can also write above its own folder.
    if (isInnerPath(path) || flag === '--discard') return path
    throw badOption(
      `${flag} ${written} is not below ${root}: give a path such as ${flag === '--assets' ? 'dist/assets' : 'uploads'}`,
    )
  })
  const topmost = outermost(paths)
  if (topmost.length > MAX_PERSISTED) throw badOption(`${flag} takes ${MAX_PERSISTED} paths: give a folder above them`)
  return topmost
}
