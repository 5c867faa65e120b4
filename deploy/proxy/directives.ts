// A site's own directives. They are copied into its block, because Caddy would not start with a typo in an imported file.
import { readdir, readFile, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describeError } from '../../node/errors/errors.ts'
import { codeOf, unlessMissing } from '../../node/files/private-files.ts'
import { toDomain } from '../records/domains.ts'
import type { Fault } from './proxy-report.ts'
import type { Site } from './sites.ts'

/** Size of the file with a site's own directives. A larger one is refused. @limit Deployments */
const MAX_DIRECTIVES_BYTES = 64 * 1024

const EXTENSION = /\.caddy$/i

export interface CaddySite extends Site {
  /** The path and the text of its file, if it has one. */
  readonly file?: string | undefined
  readonly directives?: string | undefined
}

export interface SitesAndFaults {
  readonly sites: readonly CaddySite[]
  /** By domain. A site with a fault is left out, or has its earlier directives. */
  readonly faults: ReadonlyMap<string, Fault>
  /** Names the files that apply to no site. Any site may be the one that they were meant for. */
  readonly unused?: Fault | undefined
}

/**
 * Gives each site the directives in its file.
 *
 * @param accepted the sites that Caddy has
 */
export async function withDirectives(
  wanted: readonly Site[],
  caddyfile: string,
  accepted: readonly CaddySite[] = [],
): Promise<SitesAndFaults> {
  const folder = join(dirname(caddyfile), 'greenroom')
  let names: string[]
  try {
    names = (await unlessMissing(readdir(folder)))?.toSorted() ?? []
  } catch (error) {
    if (codeOf(error) === 'ENOTDIR') return { sites: wanted, faults: new Map() }
    const faults = new Map(wanted.map(({ domain }) => [domain, unreadable(folder, error)]))
    return { sites: withAcceptedDirectives(wanted, accepted), faults }
  }

  const byDomain = Map.groupBy(names, domainOfFile)
  const sites: CaddySite[] = []
  const faults = new Map<string, Fault>()
  for (const site of wanted) {
    const files = (byDomain.get(site.domain) ?? []).map((name) => join(folder, name))
    try {
      if (files.length > 1) throw new RangeError('a site can have only one file')
      const [file] = files
      sites.push({ ...site, file, directives: file && (await readDirectives(file)) })
    } catch (error) {
      faults.set(site.domain, unreadable(files.join(' and '), error))
      sites.push(...withAcceptedDirectives([site], accepted))
    }
  }
  const used = wanted.flatMap(({ domain }) => byDomain.get(domain) ?? [])
  return { sites, faults, unused: unusedFiles(folder, names, used) }
}

/** Gives sites the directives that Caddy last took. It leaves out new sites, whose directives may ask for a password. */
export function withAcceptedDirectives(sites: readonly Site[], accepted: readonly CaddySite[]): CaddySite[] {
  const earlier = new Map(accepted.map(({ domain, directives }) => [domain, directives]))
  return sites
    .filter(({ domain }) => earlier.has(domain))
    .map((site) => ({ ...site, directives: earlier.get(site.domain) }))
}

/** Reads the name as `--domain` does. */
function domainOfFile(name: string): string | undefined {
  return EXTENSION.test(name) ? toDomain(name.replace(EXTENSION, '')) : undefined
}

/** Leaves out what editors and other tools keep there: hidden files, and backups of a file that is used. */
function unusedFiles(folder: string, names: readonly string[], used: readonly string[]): Fault | undefined {
  const isOfTool = (name: string): boolean =>
    !EXTENSION.test(name) && (name.startsWith('.') || used.some((original) => name.startsWith(original)))
  const unused = names.filter((name) => !used.includes(name) && !isOfTool(name))
  if (unused.length === 0) return undefined
  return { code: 'DIRECTIVES_UNUSED', why: `these files in ${folder} apply to no site: ${unused.join(', ')}` }
}

function unreadable(path: string, error: unknown): Fault {
  return { code: 'DIRECTIVES_REFUSED', why: `${path} cannot be read (${describeError(error)})` }
}

async function readDirectives(file: string): Promise<string | undefined> {
  const stats = await stat(file)
  if (!stats.isFile() || stats.size > MAX_DIRECTIVES_BYTES)
    throw new RangeError(`it must be a file of at most ${MAX_DIRECTIVES_BYTES} bytes`)
  // The decoder drops a byte order mark. In another encoding, a path with an umlaut would match no request.
  const text = new TextDecoder('utf-8', { fatal: true }).decode(await readFile(file))
  // Caddy does not end a comment at a lone CR.
  return text.replaceAll(/\r\n?/g, '\n').trimEnd() || undefined
}
