// On a host that `install` has set up, `sudo greenroom` works with that host's files.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import type { CommandUnknownOpts } from 'commander'
import { readEnv } from '../../node/input/environment.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { currentIo } from '../kit/io.ts'
import { chooseMesh, DEFAULT_MESH, type MeshChoice } from '../kit/mesh/choose-mesh.ts'
import { readEnvironmentFile } from './environment-file.ts'
import {
  envFile,
  HOME_FOLDER,
  HOST_USER,
  HOST_VARIABLES,
  hostUnit,
  installedMeshes,
  readIfThere,
  unitFile,
} from './places.ts'
import { attempt, openHostFolders, ownProgram } from './system.ts'
import { flagsIn } from './units.ts'

/** Makes the superuser's process act for the installed host, if the subcommand is about that host's mesh. Others get a hint. */
export async function actAsHost(command: CommandUnknownOpts): Promise<void> {
  const name = command.name()
  const isAboutMesh = name === 'join' || command.options.some(({ long }) => long === '--mesh')
  if (!isAboutMesh || name === 'install' || name === 'uninstall') return
  const installed = installedMeshes()
  if (installed.length === 0) return
  const isRoot = process.getuid!() === 0
  const mesh = name === 'join' ? installed[0]! : chooseAmong(isRoot ? installed : installed.slice(0, 1), command.opts())
  if (!installed.includes(mesh)) return
  if (!isRoot) return await suggestSudo(mesh, command)

  process.env['GREENROOM_MESH'] = mesh
  // The host's user has other contexts.
  command.setOptionValue('context', undefined)
  // At its next start, the service would found another mesh of that name.
  if (name === 'leave') await (await import('./uninstall.ts')).removeServices(mesh, command.opts())
  const readsProject = name === 'deploy' && command.getOptionValue('rollback') !== true
  if (!readsProject || !(await joinBriefly(mesh))) becomeHostUser(mesh)
}

/** As `chooseMesh`, but where that has no hint, a host's only mesh is the default. @throws CommandError `TWO_MESHES` */
export function chooseAmong(meshes: readonly string[], choice: MeshChoice): string {
  const chosen = chooseMesh(choice)
  const isNamed = (choice.mesh ?? choice.context ?? readEnv('GREENROOM_MESH', currentIo().env)) !== undefined
  if (isNamed || chosen !== DEFAULT_MESH || meshes.length === 0 || meshes.includes(chosen)) return chosen
  if (meshes.length === 1) return meshes[0]!
  throw new CommandError(
    'TWO_MESHES',
    EXIT.usage,
    `this host is in the meshes ${meshes.join(', ')}: choose one with --mesh`,
  )
}

/** Otherwise this user would be told to start a root, beside the one that runs. */
async function suggestSudo(mesh: string, command: CommandUnknownOpts): Promise<void> {
  const { meshPaths } = await import('../../discovery/admission/mesh-paths.ts')
  const isJoining = command.name() === 'join' || command.getOptionValue('join') !== undefined
  if (isJoining || command.getOptionValue('json') === true || existsSync(meshPaths(mesh).membership)) return
  currentIo().stderr.write(`this machine is a host of mesh '${mesh}', whose files only 'sudo greenroom' can use\n`)
}

/** The superuser must not write among files that deployed code can change, and the root would refuse its files there. */
function becomeHostUser(mesh: string): void {
  const { uid, gid } = openHostFolders()
  const ofFile = variablesOf(mesh)
  const ofUser = { HOME: HOME_FOLDER, USER: HOST_USER, LOGNAME: HOST_USER, ...HOST_VARIABLES }
  for (const name of ['XDG_CONFIG_HOME', 'XDG_CACHE_HOME', ...Object.keys(ofUser)]) delete process.env[name]
  Object.assign(process.env, { ...ofUser, ...ofFile, ...process.env })
  process.setgroups!([gid])
  process.setgid!(gid)
  process.setuid!(uid)
}

/** A file that `install` would refuse is read as a .env file, so that commands still work. */
function variablesOf(mesh: string): NodeJS.ProcessEnv {
  const { variables, faults } = readEnvironmentFile(mesh)
  if (faults.length === 0) return variables
  currentIo().stderr.write(`warning: the host may have other variables than this command: ${faults[0]}\n`)
  return parseEnv(readIfThere(envFile(mesh)) ?? '')
}

/**
 * The host's user may not read the project. So a deploy stays the superuser, and is a member until it exits. Returns
 * false if that cannot work, as under grants.
 */
async function joinBriefly(mesh: string): Promise<boolean> {
  if (
    flagsIn(readIfThere(unitFile(hostUnit(mesh)))!, mesh)
      ?.join(' ')
      .includes('--grants required')
  )
    return false
  const { isOk, stdout } = attempt([...ownProgram(), 'invite', '--mesh', mesh, '--uses', '1', '--expires', '1m'])
  if (!isOk) return false
  const folder = mkdtempSync('/run/greenroom-deploy-')
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  Object.assign(process.env, { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: join(folder, 'state') })
  await (await import('../../features/joining/accept-invitation.ts')).acceptInvitation(stdout.trim())
  return true
}
