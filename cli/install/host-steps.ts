// The steps that make, update and remove the service of a host.
import { chmodSync, chownSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as shape from '../../node/input/shapes.ts'
import {
  envFile,
  HOME_FOLDER,
  HOST_USER,
  hostUnit,
  lastDropIn,
  readIfThere,
  SETTINGS_FOLDER,
  unitFile,
} from './places.ts'
import { command, type Step, write } from './step.ts'
import {
  attempt,
  attemptAsHost,
  hostAccount,
  notInstalled,
  openHostFolders,
  ownProgram,
  replaceFile,
  run,
} from './system.ts'
import { isUpToDate, type UnitState } from './unit-state.ts'
import { dropInText, hostUnitText, type Service } from './units.ts'

const ERROR_REPORT = shape.object({ error: shape.object({ code: shape.string, message: shape.string }) })

/** Where the example unit has its invitation. */
export function invitationFile(mesh: string): string {
  return join(SETTINGS_FOLDER, `${mesh}.invitation`)
}

/** A host that is up to date gets none. @param before the unit as it is now */
export function hostSteps(service: Service, invitation: string | undefined, before: UnitState): Step[] {
  const { mesh } = service
  const unit = hostUnit(mesh)
  const files = [...settingsSteps(mesh), ...unitSteps(service, before)]
  const mustRestart =
    files.length > 0 || service.hasNewLauncher === true || !isUpToDate(before, [...service.program, envFile(mesh)])
  return [
    ...(hostAccount() === undefined ? [createUser()] : []),
    ...(mustRestart ? [checkProgram()] : []),
    ...(invitation === undefined ? [] : [joinMesh(mesh, invitation)]),
    ...files,
    ...(mustRestart ? [command('systemctl', 'daemon-reload')] : []),
    // An adopted host's link leads to the example unit.
    ...(files.length > 0 || !before.isEnabled ? [command('systemctl', 'reenable', unit)] : []),
    ...(mustRestart ? [restart(mesh, before)] : []),
    ...remove(invitationFile(mesh)),
  ]
}

export function hostRemovalSteps(mesh: string): Step[] {
  const unit = hostUnit(mesh)
  return [command('systemctl', 'disable', '--now', unit), ...remove(unitFile(unit)), ...remove(lastDropIn(mesh))]
}

/** No step if the file is not there. */
export function remove(file: string): Step[] {
  return existsSync(file) ? [{ what: `remove ${file}`, take: () => rmSync(file, { force: true }) }] : []
}

function createUser(): Step {
  const home = ['--home-dir', HOME_FOLDER, '--shell', '/usr/sbin/nologin']
  return command('useradd', '--system', '--user-group', ...home, HOST_USER)
}

function checkProgram(): Step {
  const take = (): void => {
    // With a further argument the answer is not a recorded one, so the library loads.
    const { isOk, stderr } = attemptAsHost(['--version', '--'])
    if (isOk) return
    const cure = "install Node and greenroom for all users, as with 'umask 022; npm install --global'"
    throw notInstalled(`the user ${HOST_USER} cannot run ${ownProgram().join(' ')}: ${cure}\n${stderr}`)
  }
  return { what: `check that the user ${HOST_USER} can run greenroom`, take }
}

/** The invitation goes through a pipe, so that it is neither stored nor shown in a process list. */
function joinMesh(mesh: string, invitation: string): Step {
  const take = (): void => {
    const { isOk, stderr } = attemptAsHost(['join', '-', '--json'], `${invitation}\n`)
    if (!isOk) throw notInstalled(`no service was changed, because ${whyNotJoined(mesh, stderr)}`)
  }
  return { what: `join mesh '${mesh}' by the invitation`, take }
}

function whyNotJoined(mesh: string, stderr: string): string {
  const { code, message = stderr } = shape.tryReadJson(ERROR_REPORT, stderr.split('\n').at(-1)!)?.error ?? {}
  if (code !== 'MESH_NAME_IN_USE') return message
  const cure = `run 'sudo greenroom leave --mesh ${mesh}', which deletes its secret and deployments here, and then this command again`
  return `this machine has founded another mesh '${mesh}', as an install without --join does. To give that one up, ${cure}`
}

/** The file will hold passwords, so it gets its mode now. systemd reads it as root. */
function settingsSteps(mesh: string): Step[] {
  if (existsSync(envFile(mesh))) return []
  const take = (): void => {
    mkdirSync(SETTINGS_FOLDER, { recursive: true })
    chownSync(SETTINGS_FOLDER, 0, openHostFolders().gid)
    chmodSync(SETTINGS_FOLDER, 0o750)
    writeFileSync(envFile(mesh), '# Variables for every deployment, such as GREENROOM_STORE.\n', {
      mode: 0o600,
      flag: 'wx',
    })
  }
  return [{ what: `create ${envFile(mesh)}`, take }]
}

function unitSteps(service: Service, { files }: UnitState): Step[] {
  const dropIn = lastDropIn(service.mesh)
  const isOverridden = files.slice(1).some(({ path, text }) => path !== dropIn && /^\s*ExecStart\s*=/m.test(text))
  const ofDropIn = isOverridden ? write(dropIn, dropInText(service)) : remove(dropIn)
  return [...write(unitFile(hostUnit(service.mesh)), hostUnitText(service)), ...ofDropIn]
}

/** A host that ran before gets its old unit back if the new one does not start, as for a port that is taken. */
function restart(mesh: string, before: UnitState): Step {
  const unit = hostUnit(mesh)
  const earlier = [unitFile(unit), lastDropIn(mesh)].map((file) => ({ file, text: readIfThere(file) }))
  const restore = (): string => {
    const changed = earlier.filter(({ file, text }) => readIfThere(file) !== text)
    if (before.activeSince === undefined || changed.length === 0) return 'systemd keeps trying'
    for (const { file, text } of changed) {
      if (text === undefined) rmSync(file)
      else replaceFile(file, text)
    }
    run('systemctl', 'daemon-reload')
    run('systemctl', 'reenable', unit)
    return `it has its earlier unit again, ${attempt(['systemctl', 'restart', unit]).isOk ? 'and runs' : 'but does not run'}`
  }
  const take = (): void => {
    const since = `--since=@${Math.floor(Date.now() / 1_000)}`
    if (attempt(['systemctl', 'restart', unit]).isOk) return
    const errors = attempt([
      'journalctl',
      '--unit',
      unit,
      since,
      '--priority=err',
      '--output=cat',
      '--lines=5',
      '--quiet',
    ])
    throw notInstalled(
      `the host has not started, and ${restore()}. See 'journalctl -u ${unit}'\n${errors.stdout}`.trim(),
    )
  }
  return { what: `${before.activeSince === undefined ? 'start' : 'restart'} ${unit}, and wait until it serves`, take }
}
