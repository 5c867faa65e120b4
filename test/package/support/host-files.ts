// Runs the command lines of examples/deploy, with the limits that systemd or a container runtime would set.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { readProjectFile } from '../../docs/sources.ts'
import type { Machines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { execute } from '../../support/installed.ts'
import { within } from '../../support/within.ts'

/** Timeout for a command, in milliseconds on an idle machine. */
export const STEP_MS = 60_000
const NOBODY = 65_534
/** Where a host sees the files that the test gives it, in place of /etc/greenroom and of mounted secrets. */
const SETTINGS = '/var/lib/settings'

/** Leaves only the volume, /tmp and the home writable, and hides the project. Every mount stays in this namespace. */
const SANDBOX = `set -e
hostname "$1"
mount -t tmpfs -o mode=0755 none /var/lib
mkdir /var/lib/greenroom /var/lib/node_modules /var/lib/bin ${SETTINGS}
touch /var/lib/bin/node
mount --bind "$2/volume" /var/lib/greenroom
mount --bind -o ro "$2/settings" ${SETTINGS}
mount --bind -o ro "$3/node_modules" /var/lib/node_modules
mount --bind -o ro "$4" /var/lib/bin/node
mount -t tmpfs -o mode=0755 none /home
install -d -o ${NOBODY} /home/node
mount -t tmpfs none /tmp
mount -o remount,bind,ro /
shift 4
exec "$@"`
const AS_NOBODY = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups', '--no-new-privs']

type Variables = Record<string, string | undefined>

/** What a file says about its process. */
interface Service {
  readonly before: string | undefined
  readonly start: string
  readonly cwd: string
  readonly env: Variables
  readonly isContainer: boolean
}

function capture(text: string, pattern: RegExp): string {
  const [, value] = pattern.exec(text) ?? []
  if (value === undefined) throw new Error(`${pattern} matches nothing in:\n${text}`)
  return value
}

function variables(text: string, pattern: RegExp): Variables {
  return Object.fromEntries([...text.matchAll(pattern)].map(([, name = '', value]) => [name, value]))
}

/** @param settings the folder that stands for /etc/greenroom */
export function unit(settings: string): Service {
  const text = readProjectFile('examples/deploy/greenroom@.service').replaceAll('%i', 'studio')
  const value = (key: string): string => capture(text, new RegExp(`^${key}=(.*)$`, 'm'))
  const file = value('EnvironmentFile').replace('-/etc/greenroom', settings)
  const ofFile = existsSync(file) ? parseEnv(readFileSync(file, 'utf8')) : {}
  const folders = value('StateDirectory').replaceAll(/\S+/g, '/var/lib/$&')
  return {
    before: `install -d -m ${value('StateDirectoryMode')} ${folders} && ${value('ExecStartPre').replaceAll('/etc/greenroom', SETTINGS)}`,
    start: value('ExecStart'),
    cwd: value('WorkingDirectory'),
    env: { HOME: '/var/lib/greenroom', ...variables(value('Environment'), /(\w+)=(\S+)/g), ...ofFile },
    isContainer: false,
  }
}

function image(env: Variables, before?: string): Service {
  const text = readProjectFile('examples/deploy/Dockerfile')
  return {
    before,
    start: (JSON.parse(capture(text, /^CMD (.*)$/m)) as string[]).join(' '),
    cwd: capture(text, /^WORKDIR (.*)$/m),
    env: { HOME: '/home/node', ...variables(text, /^ENV (\w+)=(.*)$/gm), ...env },
    isContainer: true,
  }
}

export function composeService(name: string, envFile: Variables): Service {
  const text = capture(readProjectFile('examples/deploy/compose.yaml'), new RegExp(`^  ${name}:\n([^]*?)\n\n`, 'm'))
  return image({ ...envFile, ...variables(text, /^ +(GREENROOM_\w+): (.*)$/gm) })
}

export function pod(envFrom: Variables): Service {
  const text = readProjectFile('examples/deploy/kubernetes.yaml').replaceAll('/run/secrets/studio', SETTINGS)
  const env = { ...envFrom, ...variables(text, /name: (\w+)\n +value: (.*)/g) }
  const start = capture(text, /args: \[(.*)\]$/m).replaceAll(',', '')
  return { ...image(env, capture(text, /\[sh, -c, '(.*)'\]/)), start }
}

/** A network namespace with a volume that outlasts its processes. Disposing of the machines ends those. */
export class ServiceHost {
  readonly host: Host
  readonly settings: string
  /** What the latest root has printed. */
  output = ''
  readonly #machines: Machines
  readonly #sandbox: readonly string[]
  readonly #service: (settings: string) => Service
  #running: { readonly child: ChildProcess; readonly exited: Promise<unknown[]> } | undefined

  /** @param project only its node_modules are visible */
  constructor(
    machines: Machines,
    index: number,
    name: string,
    project: string,
    service: (settings: string) => Service,
  ) {
    const folder = join(machines.directory, name)
    this.host = machines.hosts[index]!
    this.settings = join(folder, 'settings')
    this.#machines = machines
    this.#service = service
    this.#sandbox = ['sh', '-c', SANDBOX, 'sandbox', name, folder, project, process.execPath]
    mkdirSync(this.settings, { recursive: true })
    mkdirSync(join(folder, 'volume'), { mode: 0o700 })
    chownSync(join(folder, 'volume'), NOBODY, NOBODY)
  }

  put(file: string, content: string): void {
    writeFileSync(join(this.settings, file), content)
  }

  async start(): Promise<void> {
    const { before, start, cwd } = this.#service(this.settings)
    if (before !== undefined) await this.run(before)
    const [command = '', ...args] = this.#command(this.#newSandbox(), `cd ${cwd} && exec ${start}`)
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#running = { child, exited: once(child, 'close') }
    this.output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => {
        this.output += chunk.toString()
      })
    const isUp = (): boolean => this.output.includes('it accepts their code and deployments')
    await eventually('the root accepts code', () => isUp() || child.exitCode !== null, STEP_MS)
    assert.ok(isUp(), this.output)
  }

  /** Runs a line of shell beside the root, as `docker exec` does, or else in a new sandbox on the same volume. */
  async run(line: string): Promise<string> {
    const enter = this.#running === undefined ? this.#newSandbox() : ['nsenter', '--all', `--target=${this.#pid()}`]
    const [command = '', ...args] = this.#command(enter, line)
    return (await execute(command, args, '/')).trim()
  }

  /** Runs the root's command in a second container on the same volume, and resolves with what it prints. */
  async startTwin({ command: enter }: Host): Promise<string> {
    const sandbox = [...enter, ...this.#newSandbox().slice(this.host.command.length)]
    const [command = '', ...args] = this.#command(sandbox, `exec ${this.#service(this.settings).start}`)
    return await execute(command, args, '/')
  }

  /** Sends SIGTERM to the root alone. Resolves when it has exited and has left no process. */
  async stop(): Promise<void> {
    process.kill(this.#pid(), 'SIGTERM')
    const [code] = await within('the exit of the root', this.#running!.exited, STEP_MS)
    this.#running = undefined
    assert.equal(code, 143, `the root has ended with ${String(code)}: ${this.output}`)
    await eventually('the host is empty', () => this.#machines.network.pidsOn(this.host).length === 0)
  }

  #pid(): number {
    const { pid } = this.#running!.child
    if (!this.#service(this.settings).isContainer) return pid!
    return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'))
  }

  #newSandbox(): string[] {
    const processes = this.#service(this.settings).isContainer ? ['--pid', '--fork', '--mount-proc'] : []
    return [...this.host.command, 'unshare', '--mount', '--uts', ...processes, ...this.#sandbox]
  }

  #command(enter: readonly string[], line: string): string[] {
    const env = { PATH: '/var/lib/bin:/var/lib/node_modules/.bin:/usr/bin:/bin', ...this.#service(this.settings).env }
    const assignments = Object.entries(env).map(([name, value]) => `${name}=${value}`)
    return [...enter, ...AS_NOBODY, 'env', '--ignore-environment', ...assignments, 'sh', '-c', line]
  }
}
