import { badOption, EXIT } from '../kit/command-error.ts'
import { visible } from '../kit/output/text.ts'
import { caddyfileOf } from '../../deploy/proxy/caddyfile.ts'
import { withDirectives } from '../../deploy/proxy/directives.ts'
import { SiteReader } from '../../deploy/proxy/read-sites.ts'
import { DEFAULT_CADDYFILE } from '../../deploy/proxy/users-caddyfile.ts'
import type { DeployOptions } from './declare.ts'
import { HostLocator } from './host-locator.ts'
import { withHosts } from './with-hosts.ts'

/** Prints a Caddyfile for the deployments that have a domain, or keeps a local Caddy up to date. Returns the exit code. */
export async function proxy(options: DeployOptions['proxy']): Promise<number> {
  if (options.follow === true) return await (await import('./follow-sites.ts')).followSites(options)
  if ((options.file ?? options.caddyfile ?? options.admin) !== undefined)
    throw badOption('--file, --caddyfile and --admin require --follow')
  return await withHosts(options, async (hosts, { mesh }, output) => {
    const located = await new HostLocator(mesh).locate(hosts)
    let isComplete = true
    const wanted = new SiteReader().read(located, [], (text) => {
      isComplete = false
      output.note(visible(text))
    })
    const { sites, faults, unused } = await withDirectives(wanted, DEFAULT_CADDYFILE)
    for (const [domain, { why }] of faults) output.note(visible(`${domain} is left out: ${why}`))
    if (unused !== undefined) output.note(visible(unused.why))
    await (output.json ? output.document(sites) : output.line(caddyfileOf(sites).trimEnd()))
    if (wanted.length === 0) output.note("no deployment has a domain: 'greenroom deploy --domain <name>' gives it one")
    return isComplete && faults.size === 0 ? EXIT.done : EXIT.failed
  })
}
