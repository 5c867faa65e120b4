import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { open, readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { currentActor, GreenroomError, type HostingOptions, type RunOptions } from '../../index.ts'
import { runResidentRoot } from '../../admin.ts'
import { undoFounding } from '../../discovery/admission/founding.ts'
import { inheritIdentity, recordAddress } from '../../discovery/admission/inherit-identity.ts'
import { isInvited } from '../../discovery/admission/membership.ts'
import { readMesh } from '../../discovery/admission/mesh-files.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { longerProfile, type ProfileName, profiles } from '../../discovery/records/profile.ts'
import { readKeptProfile } from '../../discovery/seeds/kept-values.ts'
import { isSp } from '../../node/network/transports/transport-addresses.ts'
import { describeNotStarted } from '../deploy/not-started.ts'
import { joinAtStart } from '../../features/joining/accept-invitation.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { givenStore } from '../durable/given-store.ts'
import { describeUnusableStore } from '../durable/unusable-store.ts'
import { showStore } from '../../durable/store/store-url.ts'
import { alreadyUp } from '../../startup/root/resident-root-lock.ts'
import { prepareRootLog } from '../../startup/root/resident-root-log.ts'
import { residentRootStatus } from '../../startup/root/resident-root.ts'
import { benchService } from '../kit/mesh/bench-service.ts'
import { chooseMesh, type MeshChoice } from '../kit/mesh/choose-mesh.ts'
import { rememberRoots } from '../kit/mesh/remember-roots.ts'
import { checkRestart, checkUpOptions, describeDroppedFlags, isHosting, storeFlags, upArguments } from './up-flags.ts'
import { LOG_VARIABLE, rotateLogIfDetached } from './up-log.ts'
import { notifyWhenServing, type Restart, restartWhenReplaced, takeNotifySocket } from './up-service.ts'
import { CommandError, EXIT, type ExitCode } from '../kit/command-error.ts'
import type { Dashboard } from '../dashboard/server.ts'
import { givenInvitation, withoutInvitations } from '../kit/input/given-invitation.ts'
import { openOutput } from '../kit/output/output.ts'
import { isGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import type { CodeOptions } from '../../features/code/feature.ts'
import type { MembershipOptions } from '../declare/membership.ts'

/** A peer that is up, as `up --json` prints it. */
export interface UpReport {
  readonly name: string
  readonly id: string
  readonly mesh: string
  readonly pid: number
  /** Whether this start made a new mesh, because the machine had no secret for that name. */
  readonly founded: boolean
  /** Its addresses, without plain unix sockets. */
  readonly addresses: readonly string[]
  /** The dashboard's address, with its token; missing without `--dashboard`. */
  readonly dashboard?: string
  /** Where Prometheus reads its metrics; missing when they are not served. */
  readonly metrics?: string
  /** Where guests connect; missing without `--gateway`. */
  readonly gateway?: readonly string[]
  /** The store of its entities, without a password; missing unless one is set. */
  readonly store?: string
  /** The file that holds its output; missing without `--detach`. */
  readonly logFile?: string
}

/** Start-up timeout of a detached resident root, in milliseconds. */
const UP_MS = 30_000
/** How long to wait for its exit after it was killed. */
const KILL_MS = 2_000
export const DASHBOARD_ADDRESS = ':7070'

/** Runs a resident root, in the foreground or as a detached process. */
export async function up(options: MembershipOptions['up']): Promise<void> {
  // The next steps take variables out, which a restart needs.
  const env = { ...process.env }
  rotateLogIfDetached()
  checkUpOptions(options)
  // Checked before an invitation is used up.
  const store = givenStore(options.store)
  // A store from the environment counts like the flag.
  const settings: MembershipOptions['up'] = { ...options, ...(store && { store }) }
  if (options.dryRun === true) {
    await checkRestart(chooseMesh(options), settings)
    return
  }
  const invitation = options.join === undefined ? undefined : await givenInvitation(options.join)
  const mesh = invitation === undefined ? chooseMesh(options) : await joinFirst(invitation, options)
  const { pid, hasSecret } = await residentRootStatus(mesh)
  if (pid !== undefined) throw alreadyUp(pid, mesh)
  const notStarted = options.allowCode === true ? undefined : await describeNotStarted(mesh)
  for (const note of [await describeDroppedFlags(mesh, settings), notStarted, describeUnusableStore(store)])
    if (note !== undefined) openOutput(false).note(note)
  if (options.detach === true) await upInBackground(mesh, !hasSecret, invitation, options)
  else await upHere(mesh, !hasSecret, settings, { mesh, flags: upArguments(options), env })
}

/** The invitation's mesh overrides the environment and the current context, but not `--mesh` or `--context`. */
async function joinFirst(invitation: string, options: MeshChoice): Promise<string> {
  if (isGuestInvitation(invitation))
    throw new GreenroomError('ONLY_A_GUEST', "a guest runs no resident root: use 'greenroom join' with this invitation")
  const isNamed = (options.mesh ?? options.context) !== undefined
  return (await joinAtStart(invitation, isNamed ? chooseMesh(options) : undefined)).mesh
}

async function upHere(
  mesh: string,
  founded: boolean,
  options: MembershipOptions['up'],
  restart: Restart,
): Promise<void> {
  const storeId = await checkRestart(mesh, options)
  const notifySocket = takeNotifySocket()
  // The output of deployments passes through here. A full disk or a closed pipe must not end them with the root.
  process.stderr.on('error', () => {})
  const settings = rootOptions(mesh, options)
  const peer = { mesh, name: settings.name, listen: settings.listen, announce: options.announce }
  const isNamedAfterHost = options.name === undefined
  if (isNamedAfterHost && !founded) await inheritIdentity(peer)
  await using dashboard = await openDashboard(mesh, options)
  const main = async (): Promise<void> => {
    const { name, id, addresses, signal, metricsUrl, gatewayAddresses: gateway } = currentActor()
    if (options.allowCode === true) await restartWhenReplaced(currentRuntime(), restart)
    await recordAddress(peer, isNamedAfterHost)
    await storeFlags(mesh, options, storeId)
    const open = addresses.filter((one) => !one.startsWith('/unix/') || isSp(one))
    const metrics = metricsUrl === undefined ? {} : { metrics: metricsUrl }
    const report: UpReport = {
      name,
      id,
      mesh,
      pid: process.pid,
      founded,
      addresses: open,
      ...metrics,
      ...(dashboard && { dashboard: dashboard.url }),
      ...(gateway && { gateway }),
      ...(options.store && { store: showStore(options.store) }),
    }
    if (options.json === true) await openOutput(true).document(report)
    else console.log(describeStart(report, options).join('\n'))
    process.send?.(report)
    if (notifySocket !== undefined) await notifyWhenServing(currentRuntime(), notifySocket)
    if (!signal.aborted) await once(signal, 'abort')
  }
  await runResidentRoot(main, { ...settings, profile: options.profile ?? (await defaultProfile(mesh)) })
}

/** The options that these flags give a root, except for its profile. */
export function rootOptions(
  mesh: string,
  options: MembershipOptions['up'],
): RunOptions & { mesh: string; name: string; listen: string[] } {
  // libp2p skips the IPv6 address on a system without IPv6.
  const { listen = [`/ip4/0.0.0.0/tcp/${options.port}`, `/ip6/::/tcp/${options.port}`] } = options
  return {
    mesh,
    name: options.name ?? hostname(),
    listen,
    ...(options.announce === undefined ? {} : { announce: options.announce }),
    ...(options.relay === undefined ? {} : { relay: options.relay }),
    ...(options.portMapping === undefined ? {} : { portMapping: options.portMapping }),
    ...(options.mdns === undefined ? {} : { mdns: options.mdns }),
    modules: [benchService],
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
    ...(options.tag === undefined ? {} : { tags: options.tag }),
    allowDebug: options.allowDebug === true,
    grants: options.grants ?? 'open',
    allowChaos: options.allowChaos === true,
    ...(isHosting(options) && { allowSpawn: hosting(options) }),
    ...(options.allowCode && { allowCode: codeOptions(options) }),
    ...(options.gateway && { gateway: { listen: options.gateway, announce: options.gatewayAnnounce } }),
    ...(options.store && { store: options.store }),
    history: options.history,
  }
}

function codeOptions({ codeCacheMb: cacheMb, proxyAddress }: MembershipOptions['up']): CodeOptions {
  return { ...(cacheMb !== undefined && { cacheMb }), ...(proxyAddress !== undefined && { proxyAddress }) }
}

/** A resident root serves other machines, so it follows the mesh that invited it only to longer timeouts. */
async function defaultProfile(mesh: string): Promise<ProfileName> {
  if (!(await isInvited(meshPaths(mesh)))) return 'lan'
  await rememberRoots(mesh)
  const ofMesh = await readKeptProfile((await readMesh(mesh)).profile)
  return longerProfile(profiles.lan, profiles[ofMesh ?? 'lan']).name
}

async function openDashboard(
  mesh: string,
  { dashboard, act }: MembershipOptions['up'],
): Promise<Dashboard | undefined> {
  if (dashboard === undefined) return undefined
  const { serveDashboard } = await import('../dashboard/server.ts')
  const { WATCH_INTERVAL_MS: intervalMs } = await import('./watch.ts')
  return await serveDashboard(dashboard === true ? DASHBOARD_ADDRESS : dashboard, {
    mesh,
    act: act === true,
    intervalMs,
  })
}

/** The first line says that the start has worked. */
function describeStart(report: UpReport, options: MembershipOptions['up']): string[] {
  const { name, mesh, pid, addresses, dashboard, metrics, gateway = [], store } = report
  return [
    `${name} is up in mesh '${mesh}', process ${pid}, and listens on:`,
    ...addresses.map((address) => `  ${address}`),
    describeOrigin(report, options.join !== undefined),
    dashboard !== undefined && `the dashboard is at ${dashboard}`,
    metrics !== undefined && `metrics are at ${metrics}`,
    ...gateway.map((address) => `guests connect to ${address}`),
    store !== undefined && `its entities are stored in ${store}`,
    isHosting(options) && 'it starts actors for other members',
    options.allowCode === true && 'it accepts their code and deployments',
  ].filter((line) => line !== false)
}

function describeBackground({ mesh, pid, logFile }: UpReport): string[] {
  return [
    `it runs in the background, and its log is ${logFile}`,
    `'kill ${pid}' stops it; 'greenroom leave --mesh ${mesh}' also deletes this machine's copy of the secret`,
  ]
}

function describeOrigin({ mesh, founded }: UpReport, hasInvitation: boolean): string {
  if (founded) return `founded a new mesh '${mesh}': 'greenroom invite --mesh ${mesh}' lets other machines join`
  return hasInvitation ? `joined mesh '${mesh}' by invitation` : `rejoined mesh '${mesh}' with this machine's secret`
}

function hosting({ allowSpawn, maxActors, maxActorsPerPeer }: MembershipOptions['up']): HostingOptions {
  return {
    ...(typeof allowSpawn === 'string' ? { directory: allowSpawn } : {}),
    ...(maxActors === undefined ? {} : { maxActors }),
    ...(maxActorsPerPeer === undefined ? {} : { maxActorsPerPeer }),
  }
}

/** Starts the resident root as a detached process that logs to a file, and prints its report. */
async function upInBackground(
  mesh: string,
  isNew: boolean,
  invitation: string | undefined,
  options: MembershipOptions['up'],
): Promise<void> {
  const file = await prepareRootLog(meshPaths(mesh))
  const log = await open(file, 'a', 0o600)
  // Yarn's Plug'n'Play replaces `open`, and its handles are not disposable.
  await using _closing = { [Symbol.asyncDispose]: async () => await log.close() }
  const { size: before } = await log.stat()
  const child = spawnDetached(file, log.fd, invitation)
  let report: UpReport
  try {
    report = { ...(await awaitReport(child, file, before)), logFile: file }
  } catch (error) {
    // A root that crashed or was killed could not do this itself.
    if (isNew && child.pid !== undefined) await undoFounding(meshPaths(mesh), child.pid)
    throw error
  } finally {
    if (child.connected) child.disconnect()
    child.unref()
  }
  if (options.json === true) await openOutput(true).document(report)
  else console.log([...describeStart(report, options), ...describeBackground(report)].join('\n'))
}

/** Reruns this command. An invitation is passed on stdin, because the command line stays visible in process lists. */
function spawnDetached(file: string, fd: number, invitation: string | undefined): ChildProcess {
  // Drop --json, because lastErrorIn reads plain-text errors.
  const args = withoutInvitations(process.argv.slice(1)).filter((arg) => arg !== '--detach' && arg !== '--json')
  const child = spawn(process.execPath, [...process.execArgv, ...args], {
    detached: true,
    env: { ...process.env, [LOG_VARIABLE]: file },
    stdio: [invitation === undefined ? 'ignore' : 'pipe', fd, fd, 'ipc'],
  })
  // The child may exit before reading. The exit handler reports that.
  child.stdin?.on('error', () => {}).end(`${invitation}\n`)
  return child
}

/** @throws CommandError `NOT_UP` once the child has ended without a report */
async function awaitReport(child: ChildProcess, file: string, logOffset: number): Promise<UpReport> {
  const outcome = Promise.withResolvers<UpReport>()
  const fail = (why: string, exitCode: ExitCode = EXIT.failed): void =>
    outcome.reject(new CommandError('NOT_UP', exitCode, `the resident root did not start: ${why}; see ${file}`))
  const notReady = `it was not ready within ${UP_MS} ms`
  let late = setTimeout(() => {
    child.kill('SIGKILL')
    late = setTimeout(fail, KILL_MS, notReady)
  }, UP_MS)
  child.once('message', (report) => {
    if (!child.killed) outcome.resolve(report as UpReport)
  })
  child.once('error', (error) => fail(error.message))
  child.once('exit', (code, signal) => {
    if (child.killed) return fail(notReady)
    const how = `it ended with ${signal ?? `code ${code}`}`
    lastErrorIn(file, logOffset).then(
      (why) => fail(why ?? how, code === EXIT.usage ? EXIT.usage : EXIT.failed),
      () => fail(how),
    )
  })
  return await outcome.promise.finally(() => clearTimeout(late))
}

/** The last error message in a log file after the byte offset `from`. */
async function lastErrorIn(file: string, from: number): Promise<string | undefined> {
  const log = await readFile(file)
  const wasRotated = log.length < from
  const said = log.subarray(wasRotated ? 0 : from).toString()
  return [...said.matchAll(/^greenroom: (.+)$/gm)].at(-1)?.[1]
}
