// The steps that make and remove the service which keeps Caddy up to date.
import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { importsFile } from '../../deploy/proxy/local-caddy.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { moveOnAfter } from '../../node/scopes/timeouts.ts'
import { remove } from './host-steps.ts'
import { CADDYFILE, envFile, proxyUnit, readIfThere, sitesFile, unitFile } from './places.ts'
import { command, type Step, write } from './step.ts'
import { notInstalled } from './system.ts'
import { isUpToDate, readUnit } from './unit-state.ts'
import { proxyUnitText, type Service } from './units.ts'

/** How long `install --proxy` waits for the first file of sites. @limit Internal */
const FIRST_SITES_MS = 60_000

export function hasProxy(mesh: string): boolean {
  return existsSync(unitFile(proxyUnit(mesh)))
}

/** Why `--proxy` cannot work here, with the cure. */
export function whyNoCaddy(): string | undefined {
  if (!existsSync(CADDYFILE))
    return `--proxy needs Caddy, and ${CADDYFILE} is missing: run 'sudo apt install caddy' first`
  const { isEnabled, activeSince } = readUnit('caddy.service')
  // A Caddy that is configured through its API would lose that configuration in a reload of the file.
  if (!isEnabled && activeSince === undefined)
    return `--proxy needs a Caddy that runs from ${CADDYFILE}: run 'sudo systemctl enable --now caddy' first`
  return undefined
}

export function proxySteps(service: Service): Step[] {
  const { mesh } = service
  const unit = proxyUnit(mesh)
  const before = readUnit(unit)
  const files = [...importSteps(mesh), ...write(unitFile(unit), proxyUnitText(service))]
  const isUnchanged = files.length === 0 && service.hasNewLauncher !== true
  if (isUnchanged && before.isEnabled && isUpToDate(before, [...service.program, envFile(mesh)])) return []
  const start = [
    command('systemctl', 'daemon-reload'),
    command('systemctl', 'enable', unit),
    command('systemctl', 'restart', unit),
  ]
  return [...files, ...start, awaitSites(mesh)]
}

export function proxyRemovalSteps(mesh: string): Step[] {
  if (!hasProxy(mesh)) return []
  const unit = proxyUnit(mesh)
  const rest = readIfThere(CADDYFILE)?.replace(importLines(mesh), '')
  const dropImport: Step = { what: `take its import out of ${CADDYFILE}`, take: () => writeFileSync(CADDYFILE, rest!) }
  return [
    command('systemctl', 'disable', '--now', unit),
    ...(rest === readIfThere(CADDYFILE) ? [] : [dropImport]),
    ...remove(sitesFile(mesh)),
    ...remove(unitFile(unit)),
    ...(readUnit('caddy.service').activeSince === undefined ? [] : [command('systemctl', 'reload', 'caddy')]),
  ]
}

/** The user's own sites and options stay as they are. */
function importSteps(mesh: string): Step[] {
  if (importsFile(readIfThere(CADDYFILE) ?? '', dirname(CADDYFILE), sitesFile(mesh))) return []
  const text = importLines(mesh)
  return [{ what: `add to the end of ${CADDYFILE}`, text, take: () => appendFileSync(CADDYFILE, text) }]
}

/** With a pattern, Caddy also starts while the file is missing. */
function importLines(mesh: string): string {
  return `\n# The deployments that have a --domain.\nimport ${sitesFile(mesh)}*\n`
}

function awaitSites(mesh: string): Step {
  const take = async (): Promise<void> => {
    await moveOnAfter(FIRST_SITES_MS, async () => await pollUntil(() => existsSync(sitesFile(mesh)), 100))
    if (!existsSync(sitesFile(mesh)))
      throw notInstalled(`the host runs, but its proxy has written no sites: see 'journalctl -u ${proxyUnit(mesh)}'`)
  }
  return { what: `wait for ${sitesFile(mesh)}`, take }
}
