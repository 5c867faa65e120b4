import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { deadline } from '../../support/headroom.ts'
import { type Program, type ProgramOptions, startProgram } from '../../support/program.ts'
import { type Host, makeNetwork, type Network } from './network.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
/** Timeout for a greenroom command on an idle machine. */
const COMMAND_MS = 20_000

/** Hosts with separate runtime, state and config directories. Disposal kills their processes. */
export interface Machines extends Disposable {
  readonly network: Network
  readonly hosts: readonly Host[]
  /** A temporary directory, removed on disposal. */
  readonly directory: string
  /** Environment of programs on a host. */
  env(host: Host): Record<string, string | undefined>
  /** Starts a file of this project on a host. */
  start(host: Host, file: string, options?: ProgramOptions): Promise<Program>
  /** Reads the mesh secret stored on a host. */
  secretOf(host: Host, mesh: string): Buffer
  /** Runs the greenroom command on a host and returns its stdout. @throws Error if it fails */
  greenroom(host: Host, ...args: readonly string[]): Promise<string>
  /** Returns the body of a GET to the host's loopback. @param place port and path, such as `:8080/health` */
  fetch(host: Host, place: string): string
}

export function startMachines(count: number): Machines {
  const directory = mkdtempSync(join(tmpdir(), 'greenroom-hosts-'))
  const network = makeNetwork(count)
  const env = ({ number }: Host): Record<string, string | undefined> => {
    const own = join(directory, `host${number}`)
    mkdirSync(own, { recursive: true, mode: 0o700 })
    return {
      XDG_RUNTIME_DIR: own,
      XDG_STATE_HOME: join(own, 'state'),
      XDG_CONFIG_HOME: join(own, 'config'),
      GREENROOM_MESH: undefined,
      GREENROOM_JOIN: undefined,
      DEBUG: undefined,
      FORCE_COLOR: undefined,
    }
  }
  return {
    network,
    hosts: network.hosts,
    directory,
    env,
    secretOf: (host, mesh) =>
      readFileSync(join(env(host)['XDG_RUNTIME_DIR']!, `greenroom-${process.getuid?.()}`, mesh, 'secret')),
    start: async (host, file, options = {}) =>
      await startProgram(join(root, file), {
        cwd: root,
        ...options,
        command: host.command,
        env: { ...env(host), ...options.env },
      }),
    greenroom: async (host, ...args) => {
      const [ip = '', ...inHost] = host.command
      const before = [...inHost, process.execPath, join(root, 'cli/index.ts')]
      const { stdout } = await promisify(execFile)(ip, [...before, ...args], {
        env: { ...process.env, ...env(host) },
        timeout: deadline(COMMAND_MS),
      })
      return stdout.trim()
    },
    fetch: (host, place) => {
      const script = `fetch('http://127.0.0.1${place}').then((answer) => answer.text()).then(console.log)`
      const [ip = '', ...inHost] = host.command
      return execFileSync(ip, [...inHost, process.execPath, '-e', script], {
        encoding: 'utf8',
        timeout: deadline(COMMAND_MS),
      })
    },
    [Symbol.dispose]: () => {
      network[Symbol.dispose]()
      rmSync(directory, { recursive: true, force: true })
    },
  }
}
