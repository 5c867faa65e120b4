// A site's own directives. They are copied into its block, because Caddy would not start with a typo in an imported file.
import { readFile, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describeError } from '../../node/errors/errors.ts'
import { codeOf } from '../../node/files/private-files.ts'
import type { Fault } from './proxy-report.ts'
import type { Site } from './sites.ts'

/** Size of the file with a site's own directives. A larger one is refused. @limit Deployments */
const MAX_DIRECTIVES_BYTES = 64 * 1024

export interface CaddySite extends Site {
  /** The text of its file, if it has one. */
  readonly directives?: string | undefined
}

export interface SitesAndFaults {
  readonly sites: readonly CaddySite[]
  /** By domain. A site with a fault is left out, or has its earlier directives. */
  readonly faults: ReadonlyMap<string, Fault>
}

export function directivesFile(caddyfile: string, domain: string): string {
  return join(dirname(caddyfile), 'greenroom', `${domain}.caddy`)
}

/** Gives each site the directives in its file. @param accepted the sites that Caddy has */
export async function withDirectives(
  wanted: readonly Site[],
  caddyfile: string,
  accepted: readonly CaddySite[] = [],
): Promise<SitesAndFaults> {
  const sites: CaddySite[] = []
  const faults = new Map<string, Fault>()
  for (const site of wanted) {
    const file = directivesFile(caddyfile, site.domain)
    try {
      sites.push({ ...site, directives: await readDirectives(file) })
    } catch (error) {
      faults.set(site.domain, { code: 'DIRECTIVES_REFUSED', why: `${file} cannot be read (${describeError(error)})` })
      sites.push(...withAcceptedDirectives([site], accepted))
    }
  }
  return { sites, faults }
}

/** Gives sites the directives that Caddy last took. It leaves out new sites, whose directives may ask for a password. */
export function withAcceptedDirectives(sites: readonly Site[], accepted: readonly CaddySite[]): CaddySite[] {
  const earlier = new Map(accepted.map(({ domain, directives }) => [domain, directives]))
  return sites
    .filter(({ domain }) => earlier.has(domain))
    .map((site) => ({ ...site, directives: earlier.get(site.domain) }))
}

async function readDirectives(file: string): Promise<string | undefined> {
  try {
    const stats = await stat(file)
    if (!stats.isFile() || stats.size > MAX_DIRECTIVES_BYTES)
      throw new RangeError(`it must be a file of at most ${MAX_DIRECTIVES_BYTES} bytes`)
    // The decoder drops a byte order mark.
    return new TextDecoder().decode(await readFile(file)).trimEnd() || undefined
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) return undefined
    throw error
  }
}
