// Loads as many sites as Caddy takes. Caddy refuses a configuration as a whole, so the culprits are found by trying.
import { GreenroomError } from '../../node/errors/errors.ts'
import { takenPort } from './caddy-admin.ts'
import { type CaddySite, type SitesAndFaults, withAcceptedDirectives } from './directives.ts'
import type { Fault } from './proxy-report.ts'

type Sites = readonly CaddySite[]

/** Gives Caddy a configuration with these sites. Returns its reason if it refuses. */
export type Attempt = (sites: Sites) => Promise<string | undefined>

interface Attempts {
  /** It changes nothing, and finds clashes of names and most typos. */
  readonly parse: Attempt
  /** After a refusal, Caddy keeps what it has. */
  readonly load: Attempt
}

/**
 * Returns the sites that Caddy has afterwards, and why it has refused the others.
 *
 * @param accepted the sites that it has taken before
 * @throws GreenroomError `CADDY_REFUSED` if the cause is not in a site
 */
export async function loadSites(wanted: Sites, accepted: Sites, caddy: Attempts): Promise<SitesAndFaults> {
  if ((await caddy.load(wanted)) === undefined) return { sites: wanted, faults: new Map() }
  const kept = await loadTogether([...withAcceptedDirectives(wanted, accepted), ...wanted.filter(isPlain)], caddy)
  const isKept = (site: CaddySite): boolean =>
    kept.some(({ domain, directives }) => domain === site.domain && directives === site.directives)
  const { sites, refusals } = await addEach(
    kept,
    wanted.filter((site) => !isKept(site)),
    caddy.load,
  )
  const faults = new Map<string, Fault>()
  for (const [site, why] of refusals) faults.set(site.domain, await faultOf(site, why, caddy.parse))
  return { sites, faults }
}

/** Adds sites to `base`, or replaces them there. It halves a batch that Caddy refuses. */
export async function addEach(
  base: Sites,
  batch: Sites,
  attempt: Attempt,
): Promise<{ sites: Sites; refusals: [CaddySite, string][] }> {
  if (batch.length === 0) return { sites: base, refusals: [] }
  const byDomain = new Map([...base, ...batch].map((site) => [site.domain, site]))
  const sites = [...byDomain.values()].toSorted((a, b) => (a.domain < b.domain ? -1 : 1))
  const why = await attempt(sites)
  if (why === undefined) return { sites, refusals: [] }
  if (batch.length === 1) return { sites: base, refusals: [[batch[0]!, why]] }
  const first = await addEach(base, batch.slice(0, batch.length >> 1), attempt)
  const second = await addEach(first.sites, batch.slice(batch.length >> 1), attempt)
  return { sites: second.sites, refusals: [...first.refusals, ...second.refusals] }
}

/** Loads the sites that have no new directives. They go in at once, because a load of some would interrupt the rest. */
async function loadTogether(known: Sites, { parse, load }: Attempts): Promise<Sites> {
  const { sites } = await addEach([], known, parse)
  // Directives that were once taken can fail later, as when a certificate's file is gone.
  const withoutOne = sites.filter((site) => !isPlain(site)).map((suspect) => sites.filter((site) => site !== suspect))
  let why: string | undefined
  for (const candidate of [sites, ...withoutOne, sites.filter(isPlain)]) {
    why = await load(candidate)
    if (why === undefined) return candidate
  }
  throw new GreenroomError('CADDY_REFUSED', why!)
}

async function faultOf(site: CaddySite, why: string, parse: Attempt): Promise<Fault> {
  if (takenPort(why) !== undefined) return { code: 'PORT_TAKEN', why }
  const clash = isPlain(site) ? why : await parse([{ ...site, directives: undefined }])
  return clash === undefined ? { code: 'DIRECTIVES_REFUSED', why } : { code: 'SITE_REFUSED', why: clash }
}

function isPlain({ directives }: CaddySite): boolean {
  return directives === undefined
}
