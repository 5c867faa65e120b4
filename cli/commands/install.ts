import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { givenStore } from '../durable/given-store.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { meshOfInvitation } from '../../discovery/admission/join-target.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { isGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import type { MembershipOptions } from '../declare/membership.ts'
import { givenInvitation } from '../kit/input/given-invitation.ts'
import { chooseAmong } from '../install/as-host.ts'
import { serviceFaults, whyCannotRun } from './install-checks/check-service.ts'
import { Sandbox } from './install-checks/sandbox.ts'
import { readEnvironmentFile } from '../install/environment-file.ts'
import { hostSteps, invitationFile } from '../install/host-steps.ts'
import { planLaunch } from '../install/launcher.ts'
import {
  envFile,
  HOME_FOLDER,
  hostUnit,
  installedMeshes,
  proxyUnit,
  readIfThere,
  removedUnitFile,
  storedMeshes,
} from '../install/places.ts'
import { hasProxy, proxyRemovalSteps, proxySteps, whyNoCaddy } from '../install/proxy-steps.ts'
import { command, type Step, takeSteps } from '../install/step.ts'
import { attempt, hasSystemd, notInstalled, ownProgram } from '../install/system.ts'
import { forgetUnitsSteps, keepUnitsSteps, removeServices } from '../install/uninstall.ts'
import { readUnit, type UnitState } from '../install/unit-state.ts'
import { flagsIn, type Service } from '../install/units.ts'
import { currentIo } from '../kit/io.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { openOutput, type Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { checkUpOptions, upArguments } from './up-flags.ts'

type Options = MembershipOptions['install']

/** The output of `install --json` and `uninstall --json`. */
export interface InstallReport {
  readonly mesh: string
  readonly unit: string
  /** The flags of `up` that the host runs with, or ran with. */
  readonly flags: readonly string[]
  /** What was done, or would be. None if the host was up to date. */
  readonly steps: readonly Pick<Step, 'what' | 'text'>[]
}

/** Faults that a refusal lists. @limit Internal */
const MAX_SHOWN_FAULTS = 10

/** Makes this machine a host under systemd, or brings such a host up to date. Returns when it serves. */
export async function install(options: Options): Promise<void> {
  const output = openOutput(options.json === true)
  const isDryRun = options.dryRun === true
  const flags = givenFlags(options)
  const obstacles = [whyNoSystemd('install'), options.proxy === true ? whyNoCaddy() : undefined]
  refuseOrNote(obstacles, isDryRun && isPreview(), output)

  const { mesh, invitation } = await chooseMembership(options)
  const before = readUnit(hostUnit(mesh))
  const launch = planLaunch(...ownProgram())
  const service: Service = {
    mesh,
    program: launch.program,
    hasNewLauncher: launch.steps.length > 0,
    flags: chooseFlags(flags, mesh, before, output),
  }
  await requireWorkable(service, before, output)

  const isNew = invitation === undefined && !storedMeshes().includes(mesh)
  const steps = [
    ...launch.steps,
    ...hostSteps(service, invitation, before),
    ...stepsForProxy(service, options.proxy),
    ...forgetUnitsSteps(mesh),
  ]
  await takeSteps(steps, isDryRun, output)
  if (!isDryRun) requireHealthy(mesh, output)
  if (!isDryRun && hasProxy(mesh) && readUnit('caddy.service').activeSince === undefined)
    output.note("warning: Caddy does not run, so no domain is served here: run 'sudo systemctl start caddy'")

  if (output.json) await output.document(reportOf(mesh, service.flags, steps))
  else if (!isDryRun) await output.line(describeHost(service, isNew, steps.length > 0))
  else if (steps.length === 0) await output.line('would change nothing')
}

/** Stops and removes the services of `install`. The membership, the deployments and their data stay. */
export async function uninstall(options: MembershipOptions['uninstall']): Promise<void> {
  const output = openOutput(options.json === true)
  refuseOrNote([whyNoSystemd('uninstall')], options.dryRun === true, output)
  const mesh = chooseAmong(installedMeshes(), options)
  if (!installedMeshes().includes(mesh))
    throw notInstalled(`'greenroom install' has not made this machine a host of mesh '${mesh}', so nothing was changed`)
  const flags = flagsOf(readUnit(hostUnit(mesh)), mesh) ?? []
  const steps = await removeServices(mesh, options, keepUnitsSteps(mesh))
  if (output.json) return await output.document(reportOf(mesh, flags, steps))
  await output.line(`the membership, the deployments and their data stay in ${HOME_FOLDER}`)
  await output.line(`'sudo greenroom install --mesh ${mesh}' brings the host back, with the same flags`)
}

/** A service has another working directory, so paths become absolute. */
function givenFlags({ proxy: _proxy, dryRun: _dryRun, ...options }: Options): string[] {
  checkUpOptions(options)
  const { allowSpawn, store } = options
  return upArguments({
    ...options,
    ...(typeof allowSpawn === 'string' && { allowSpawn: resolve(allowSpawn) }),
    ...(store && { store: givenStore(store)! }),
  })
}

function whyNoSystemd(subcommand: string): string | undefined {
  const other =
    "run 'greenroom up' under this machine's service manager, or in a container; see docs/operations/hosts.md"
  if (!hasSystemd()) return `${subcommand} needs systemd, which does not run this machine: ${other}`
  return process.getuid?.() === 0 ? undefined : `${subcommand} needs root: run it again with sudo`
}

/** A dry run without root or systemd may be meant for another machine, which has its own Node and Caddy. */
function isPreview(): boolean {
  return whyNoSystemd('install') !== undefined
}

/** Refuses, also in a dry run, what the service would read differently, cannot reach, or would refuse at its start. */
async function requireWorkable(service: Service, before: UnitState, output: Output): Promise<void> {
  const sandbox = new Sandbox(service.mesh)
  refuseOrNote([whyCannotRun(sandbox)], isPreview(), output)
  if (process.getuid?.() !== 0)
    output.note(`warning: only root can check ${envFile(service.mesh)} and the rights to files`)
  const faults = await serviceFaults(
    service,
    before.files.length > 0 ? flagsOf(before, service.mesh) : undefined,
    sandbox,
  )
  if (faults.length === 0) return
  const shown = faults.slice(0, MAX_SHOWN_FAULTS).map((fault) => `  ${visible(fault)}`)
  if (faults.length > shown.length) shown.push(`  and ${faults.length - shown.length} more`)
  throw notInstalled(['nothing was changed, because the host would not work as it is set up:', ...shown].join('\n'))
}

function refuseOrNote(obstacles: readonly (string | undefined)[], onlyWarns: boolean, output: Output): void {
  const found = obstacles.filter((obstacle) => obstacle !== undefined)
  if (!onlyWarns && found.length > 0) throw notInstalled(`nothing was changed, because ${found[0]}`)
  for (const obstacle of found) output.note(visible(`warning: ${obstacle}`))
}

async function chooseMembership(options: Options): Promise<{ mesh: string; invitation: string | undefined }> {
  if (options.join === undefined) {
    const mesh = meshPaths(chooseAmong([...new Set([...storedMeshes(), ...installedMeshes()])], options)).mesh
    // A host of the example unit may not have joined yet, and must not found a mesh of its own.
    return { mesh, invitation: storedMeshes().includes(mesh) ? undefined : readIfThere(invitationFile(mesh)) }
  }
  const invitation = await givenInvitation(options.join)
  if (isGuestInvitation(invitation))
    throw new CommandError('ONLY_A_GUEST', EXIT.failed, "a guest is no host: use 'greenroom invite' without --can")
  const isNamed = (options.mesh ?? options.context) !== undefined
  return { mesh: meshPaths(meshOfInvitation(invitation, isNamed ? chooseMesh(options) : undefined)).mesh, invitation }
}

/** Given flags replace the earlier ones. Without any, the earlier ones stay. */
function chooseFlags(given: readonly string[], mesh: string, before: UnitState, output: Output): readonly string[] {
  const earlier = flagsOf(before, mesh) ?? []
  if (given.length === 0) return earlier
  const dropped = earlier.filter((word) => word.startsWith('--') && !given.includes(word))
  if (dropped.includes('--allow-code') && before.activeSince !== undefined) {
    const cure = `give all flags that it should have; it now has ${showWords(earlier)}. To drop that one, run 'sudo greenroom uninstall' first`
    throw badOption(`without --allow-code, this host would stop its deployments: ${cure}`)
  }
  if (dropped.length > 0) output.note(visible(`the host had ${showWords(earlier)}; it now gets ${showWords(given)}`))
  if (dropped.includes('--tag')) output.note('warning: it stops the deployments that --keep has placed here by a tag')
  return given
}

function flagsOf({ files }: UnitState, mesh: string): string[] | undefined {
  const ofRemoved = readIfThere(removedUnitFile(hostUnit(mesh)))
  return flagsIn(ofRemoved ?? files.map(({ text }) => text).join('\n'), mesh)
}

/** @param wanted undefined: as before */
function stepsForProxy(service: Service, wanted: boolean | undefined): Step[] {
  const hadProxy = hasProxy(service.mesh) || existsSync(removedUnitFile(proxyUnit(service.mesh)))
  if (wanted ?? hadProxy) return proxySteps(service)
  const steps = proxyRemovalSteps(service.mesh)
  return steps.length === 0 ? [] : [...steps, command('systemctl', 'daemon-reload')]
}

/** systemd also counts a host as started whose deployment has failed. @throws CommandError `UNHEALTHY` */
function requireHealthy(mesh: string, output: Output): void {
  const { XDG_STATE_HOME: _own, ...env } = process.env
  const { isOk, stderr } = attempt([...ownProgram(), 'health', '--mesh', mesh, '--wait', '5s'], { env })
  const why = stderr.replace(/^greenroom: /m, '')
  if (!isOk) throw new CommandError('UNHEALTHY', EXIT.failed, `the host is installed, but ${why}`)
  if (why !== '') output.note(why)
  if (currentIo().env['GREENROOM_STORE'] !== undefined && !('GREENROOM_STORE' in readEnvironmentFile(mesh).variables))
    output.note(`warning: the service does not get this shell's GREENROOM_STORE: put it into ${envFile(mesh)}`)
}

function describeHost({ mesh, flags }: Service, isNew: boolean, hasChanged: boolean): string {
  const what = `${hasChanged ? 'this machine is' : 'nothing has changed: this machine is'} a host of mesh '${mesh}'`
  const lines = [flags.length === 0 ? what : `${what}, with ${showWords(flags)}`]
  if (isNew) lines.push("it has founded that mesh: 'sudo greenroom invite' lets other machines join")
  return lines.join('\n')
}

function reportOf(mesh: string, flags: readonly string[], steps: readonly Step[]): InstallReport {
  return { mesh, unit: hostUnit(mesh), flags, steps: steps.map(({ take: _take, ...step }) => step) }
}

function showWords(words: readonly string[]): string {
  return visible(words.map((word) => (/^[\w@+=:,./-]+$/.test(word) ? word : shellQuote(word))).join(' '))
}
