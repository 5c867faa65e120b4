import { PassThrough } from 'node:stream'
import { isDeepStrictEqual } from 'node:util'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import { currentIo } from '../kit/io.ts'
import { divertInterrupts } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { passLines } from '../../nursery/process/actor-output.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import type { HostRef } from '../../deploy/policy/plan.ts'
import { readExecRequest, type Terminal } from '../../deploy/records/exec-request.ts'
import { portalTo } from '../../deploy/rollout/hosts.ts'
import { type Deployment, deploymentOf, isSameRelease, statusOn } from '../../deploy/status/merged-deployment.ts'
import type { DeployOptions } from './declare.ts'
import { findName } from './find-typed.ts'
import { RemoteCommand, write } from './remote-command.ts'
import { runningHosts } from './running-hosts.ts'
import { withHosts } from './with-hosts.ts'

interface Target {
  readonly host: HostRef
  readonly portal: Portal
}

/** Runs a command in a deployment's current release. Returns the command's exit code. */
export async function exec(given: string, words: readonly string[], options: DeployOptions['exec']): Promise<number> {
  readExecRequest({ words })
  requireWholeCommand(words)
  return await withHosts(options, async (hosts, meshView, output) => {
    const deployment = deploymentOf(findName(given, hosts), hosts.answers)
    const { running, missed } = runningHosts(options.on, deployment, hosts)
    if (options.on !== undefined && missed.length > 0)
      throw new CommandError(
        'NO_SUCH_HOST',
        EXIT.noActor,
        `the command has run nowhere, because ${missed.join(', and ')}`,
      )
    const chosen = options.on === undefined ? [bestHost(running, deployment)] : running

    const targets = chosen.map((host) => ({ host, portal: portalTo(meshView, hosts, host)! }))
    if (targets.length > 1 || output.json) return await runByLines(targets, deployment.name, words, output)
    if (running.length > 1) output.note(visible(`running on ${chosen[0]!.name}; --on chooses the hosts`))
    return await runOnOne(targets[0]!, deployment.name, words, output)
  })
}

/** Without `--`, greenroom takes a flag such as `-c` for its own, and the command would run without it. */
function requireWholeCommand(words: readonly string[]): void {
  if (isDeepStrictEqual(currentIo().argv.slice(-words.length), words)) return
  throw badOption(
    'put -- before the command, and the options of exec before that, as in: greenroom exec shop -- node -v',
  )
}

function bestHost(running: readonly HostRef[], deployment: Deployment): HostRef {
  return running.find((host) => isSameRelease(statusOn(deployment, host)?.current, deployment.latest)) ?? running[0]!
}

/** The bytes pass unchanged. If the user sits at a terminal, the command gets one too. */
async function runOnOne(
  { host, portal }: Target,
  name: string,
  words: readonly string[],
  output: Output,
): Promise<number> {
  const { stdin, stdout, stderr } = currentIo()
  const terminal = ownTerminal()
  const command = new RemoteCommand(host, portal)
  const setRawMode = (isRaw: boolean): void => {
    if (terminal) (stdin as NodeJS.ReadStream).setRawMode(isRaw)
  }
  const onStart = (hasTerminal: boolean): void => {
    if (hasTerminal) setRawMode(true)
    else if (terminal !== undefined)
      output.note(visible(`the command has no terminal, because ${host.name} lacks util-linux's script: try 'node -i'`))
  }
  using _interrupts = divertInterrupts(() => command.interrupt())
  try {
    return await command.run(name, { words, terminal }, { stdin, stdout, stderr, onStart })
  } finally {
    setRawMode(false)
  }
}

/** All run at once, each gets the input, and each line of output names its host. Returns the first exit code that is not 0. */
async function runByLines(
  targets: readonly Target[],
  name: string,
  words: readonly string[],
  output: Output,
): Promise<number> {
  const io = currentIo()
  const commands = targets.map(({ host, portal }) => new RemoteCommand(host, portal))
  using _interrupts = divertInterrupts(() => commands.map((command) => command.interrupt()).includes(true))
  // Each command listens to it.
  io.stdin.setMaxListeners(0)

  async function run(command: RemoteCommand): Promise<number> {
    const { host } = command
    const streams = { stdout: new PassThrough(), stderr: new PassThrough() }
    const printing = Promise.all([
      printLines(host, 'stdout', streams.stdout, output),
      printLines(host, 'stderr', streams.stderr, output),
    ])
    const [result] = await Promise.allSettled([command.run(name, { words }, { stdin: io.stdin, ...streams })])
    for (const stream of Object.values(streams)) stream.end()
    await printing
    return currentScope().cancelled ? EXIT.done : await printEnd(host, result, output)
  }

  const codes = await Promise.all(commands.map(run))
  return codes.find((code) => code !== 0) ?? EXIT.done
}

async function printLines(
  host: HostRef,
  name: 'stdout' | 'stderr',
  stream: PassThrough,
  output: Output,
): Promise<void> {
  await passLines(stream, async (lines) => {
    if (output.json) for (const text of lines) await output.item({ host, stream: name, text })
    else await write(currentIo()[name], lines.map((line) => `${visible(host.name)}: ${line}\n`).join(''))
  })
}

/** Returns the exit code. */
async function printEnd(host: HostRef, result: PromiseSettledResult<number>, output: Output): Promise<number> {
  const exitCode = result.status === 'fulfilled' ? result.value : null
  const error = result.status === 'rejected' ? (result.reason as Error).message : null
  if (output.json) await output.item({ host, exitCode, error })
  else if (exitCode !== 0) output.note(visible(error ?? `${host.name}: the command has exited with code ${exitCode}`))
  return exitCode ?? EXIT.failed
}

function ownTerminal(): Terminal | undefined {
  const { stdin, stdout, env } = currentIo()
  if (stdin.isTTY !== true || stdout.isTTY !== true) return undefined
  const { columns, rows } = stdout as NodeJS.WriteStream
  return { columns: columns || 80, rows: rows || 24, type: env['TERM'] ?? 'xterm' }
}
