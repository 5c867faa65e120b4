// Finds what would keep a host from working, before `install` changes anything.
import { readGivenSecret } from '../../../discovery/admission/secret-file.ts'
import { givenStore } from '../../durable/given-store.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { readOptions } from '../../../node/input/read-options.ts'
import { loadRootConfig } from '../../../startup/root/root-config.ts'
import { RUN_OPTIONS, type RunOptions } from '../../../startup/root/run.ts'
import { checkUpOptions, isHosting } from '../up-flags.ts'
import { rootOptions } from '../up.ts'
import { type MembershipOptions, readUpFlags } from '../../declare/membership.ts'
import { readEnvironmentFile } from '../../install/environment-file.ts'
import { dropInsOf, envFile, HOME_FOLDER, HOST_USER, readIfThere, storedMeshes } from '../../install/places.ts'
import { attempt, attemptAsHost, hostAccount, ownProgram } from '../../install/system.ts'
import type { Service } from '../../install/units.ts'
import { pathFaults, relativeStoreFaults } from './paths.ts'
import { listenersOf, portFaults } from './ports.ts'
import type { Sandbox } from './sandbox.ts'

type Variables = Readonly<Record<string, string>>

/**
 * Returns each fault with its cure.
 *
 * @param earlierFlags those of the unit that is installed now, if any
 * @throws the error with which the host would refuse a flag or a variable
 */
export async function serviceFaults(
  { mesh, flags }: Service,
  earlierFlags: readonly string[] | undefined,
  sandbox: Sandbox,
): Promise<string[]> {
  const { variables, faults } = readEnvironmentFile(mesh)
  const ofFile = [...faults, ...relativeStoreFaults(variables), ...nodeOptionFaults(mesh, variables)]
  if (ofFile.length > 0) return ofFile
  const options = readUpFlags(flags)
  return await withVariables(variables, async () => {
    const ofPaths = pathFaults(options, givenStore(options.store), variables, sandbox)
    if (ofPaths.length > 0) return ofPaths
    await checkAsAtStart(mesh, options)
    const ofPorts = await portFaults(listenersOf(options), portsOf(earlierFlags), sandbox)
    return [...ofPorts, ...restartFaults(mesh, flags, variables)]
  })
}

/** Why the service cannot run this Node or this greenroom, with the cure. */
export function whyCannotRun(sandbox: Sandbox): string | undefined {
  const cure = "install Node for the whole system, and greenroom as root with 'umask 022; npm install --global'"
  for (const path of ownProgram()) {
    const hidden = sandbox.whyHidden(path)
    if (hidden !== undefined) return `${hidden}: ${cure}`
    if (!sandbox.allowsUser(path, 'read')) return `the user ${HOST_USER} may not read ${path}: ${cure}`
  }
  return undefined
}

/** Runs the root's own checks, which change nothing. */
async function checkAsAtStart(mesh: string, options: MembershipOptions['up']): Promise<void> {
  checkUpOptions(options)
  // The service has a working directory of its own, and this user may not be able to enter the present one.
  const usesOwnFolder = isHosting(options) && !String(options.allowSpawn).startsWith('/')
  const checked = usesOwnFolder ? { ...options, allowSpawn: '/' } : options
  await loadRootConfig(readOptions<RunOptions>('install', rootOptions(mesh, checked), RUN_OPTIONS), true)
  await readGivenSecret().catch((error: unknown) => {
    // The superuser distrusts a file of the host's user, but the host does not.
    if (!(error instanceof GreenroomError && error.code === 'RENDEZVOUS_UNSAFE')) throw error
  })
}

/** Asks `up` whether it would refuse these settings after its last start, which would leave the host stopped. */
function restartFaults(mesh: string, flags: readonly string[], variables: Variables): string[] {
  if (process.getuid?.() !== 0 || !storedMeshes().includes(mesh) || hostAccount() === undefined) return []
  // Such a drop-in may give the service a store that cannot be seen from here.
  if (dropInsOf(mesh).some((file) => /^\s*(Environment|Bind|User)/m.test(readIfThere(file) ?? ''))) return []
  const { isOk, stderr } = attemptAsHost(['up', '--mesh', mesh, ...flags, '--dry-run'], '', variables)
  return isOk ? [] : [`${stderr.replace(/^greenroom: /m, '')} (the service's variables are in ${envFile(mesh)})`]
}

function nodeOptionFaults(mesh: string, { NODE_OPTIONS }: Variables): string[] {
  // With --version, Node loads none of the modules that the variable names.
  if (NODE_OPTIONS === undefined || attempt([process.execPath, '--version'], { env: { NODE_OPTIONS } }).isOk) return []
  return [`Node refuses the NODE_OPTIONS of ${envFile(mesh)}: run 'node --version' with that variable to see why`]
}

function portsOf(flags: readonly string[] | undefined): number[] {
  try {
    return flags === undefined ? [] : listenersOf(readUpFlags(flags)).map(({ port }) => port)
  } catch {
    // A host cannot have started with such flags, so it has no ports.
    return []
  }
}

/** The root's checks read `process.env`, where they must find the service's settings and not this shell's. */
async function withVariables<T>(variables: Variables, check: () => Promise<T>): Promise<T> {
  const own = { ...process.env }
  const take = (from: NodeJS.ProcessEnv): void => {
    const names = Object.keys({ ...process.env, ...from }).filter((name) => /^(GREENROOM_|HOME$)/.test(name))
    for (const name of names) {
      if (from[name] === undefined) delete process.env[name]
      else process.env[name] = from[name]
    }
  }
  take({ HOME: HOME_FOLDER, ...variables })
  try {
    return await check()
  } finally {
    take(own)
  }
}
