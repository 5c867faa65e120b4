// Debian machines that boot a real systemd, each in a network namespace of the test.
import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Host, makeNetwork, type Network, whyNoNetwork } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { cachedFolder, execute, shellEnvironment } from '../../support/installed.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { hasTools } from '../../support/tool.ts'
import { within } from '../../support/within.ts'

/** Timeout for making the image, which is cached. */
export const IMAGE_MS = 30 * 60_000
const COMMAND_MS = 240_000

const BASE = 'systemd,systemd-sysv,dbus,sudo,procps,libatomic1'
/** The machines have no route to a mirror. So these are installed beforehand, and `apt install` finds them there. */
const PACKAGES = ['caddy', 'postgresql', 'ssl-cert', 'patroni', 'etcd-server', 'python3-etcd']
const BUILD_IMAGE = `set -e
/usr/sbin/debootstrap --variant=minbase --include=${BASE} bookworm fs
printf '#!/bin/sh\\nexit 101\\n' >fs/usr/sbin/policy-rc.d
chmod +x fs/usr/sbin/policy-rc.d
mount -t proc proc fs/proc
chroot fs apt-get update -qq
chroot fs env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io ${PACKAGES.join(' ')}
chroot fs apt-get clean
rm fs/usr/sbin/policy-rc.d
: >fs/etc/resolv.conf`

/** Each systemd needs a control group of its own, or it would take the others' services for its own. */
const BOOT = `set -e
folder=$1 image=$2 namespace=$3 name=$4 shared=$5
shift 5
for group in "$@"; do echo $$ >"$group/cgroup.procs"; done
mount -t overlay -o "lowerdir=$image,upperdir=$folder/upper,workdir=$folder/work" overlay "$folder/fs"
exec systemd-nspawn --boot --directory="$folder/fs" --machine="$name" --register=no --keep-unit --quiet \\
  --network-namespace-path="/run/netns/$namespace" --resolv-conf=off --link-journal=no --console=read-only \\
  --bind-ro="$shared:/media/shared"`

/** The trees in which systemd tracks processes, under version 2 of control groups or under the hybrid layout. */
const GROUP_TREES = existsSync('/sys/fs/cgroup/cgroup.procs')
  ? ['/sys/fs/cgroup']
  : ['/sys/fs/cgroup/systemd', '/sys/fs/cgroup/unified'].filter((tree) => existsSync(tree))

export function whyNoSystemd(): string | undefined {
  const hasAll = hasTools('debootstrap', 'systemd-nspawn')
  return whyNoNetwork() ?? (hasAll ? undefined : 'needs debootstrap and systemd-container')
}

export interface Ran {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** A laptop, and machines that are off until they are booted. */
export class Datacentre implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'greenroom-machines-'))
  /** Each machine sees it as /media/shared. */
  readonly shared = join(this.folder, 'shared')
  readonly network: Network
  readonly laptop: Host
  readonly machines: readonly SystemdMachine[]

  static async open(...names: string[]): Promise<Datacentre> {
    const build = async (folder: string): Promise<void> => {
      await execute('unshare', ['--mount', 'sh', '-c', BUILD_IMAGE], folder, { timeout: deadline(IMAGE_MS) })
    }
    return new Datacentre(join(await cachedFolder(BUILD_IMAGE, build), 'fs'), names)
  }

  private constructor(image: string, names: readonly string[]) {
    mkdirSync(this.shared)
    this.network = makeNetwork(1 + names.length)
    this.laptop = this.network.hosts[0]!
    this.machines = names.map((name, index) => new SystemdMachine(this, name, this.network.hosts[index + 1]!, image))
  }

  /** Runs a line of shell on the laptop, in a project that has greenroom. It must succeed. */
  async onLaptop(project: string, line: string, input = ''): Promise<string> {
    const home = join(this.folder, 'laptop')
    mkdirSync(home, { recursive: true, mode: 0o700 })
    const env = { ...shellEnvironment(), XDG_RUNTIME_DIR: home, XDG_STATE_HOME: join(home, 'state') }
    const script = `PATH="$PWD/node_modules/.bin:$PATH"; ${line}`
    return outputOf(line, await attempt([...this.laptop.command, 'sh', '-c', script], input, env, project))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.machines) await machine.kill()
    this.network[Symbol.dispose]()
    rmSync(this.folder, { recursive: true, force: true })
  }
}

export class SystemdMachine {
  readonly name: string
  readonly host: Host
  readonly #centre: Datacentre
  readonly #image: string
  readonly #folder: string
  readonly #groups: readonly string[]
  #running: { readonly nspawn: ChildProcess; readonly exited: Promise<unknown>; pid?: number } | undefined

  constructor(centre: Datacentre, name: string, host: Host, image: string) {
    this.name = name
    this.host = host
    this.#centre = centre
    this.#image = image
    this.#folder = join(centre.folder, name)
    this.#groups = GROUP_TREES.map((tree) => join(tree, host.command.at(-1)!))
    for (const part of ['upper/etc', 'work', 'fs']) mkdirSync(join(this.#folder, part), { recursive: true })
    writeFileSync(join(this.#folder, 'upper/etc/machine-id'), `${randomBytes(16).toString('hex')}\n`)
    writeFileSync(join(this.#folder, 'upper/etc/hostname'), `${name}\n`)
    writeFileSync(join(this.#folder, 'upper/etc/hosts'), `127.0.0.1 localhost ${name}\n::1 localhost\n`)
  }

  /** Resolves when all of its services have started. */
  async boot(): Promise<void> {
    for (const group of this.#groups) mkdirSync(group)
    const args = [this.#folder, this.#image, this.host.command.at(-1)!, this.name, this.#centre.shared, ...this.#groups]
    const nspawn = spawn('unshare', ['--mount', 'sh', '-c', BOOT, 'boot', ...args], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    let errors = ''
    nspawn.stderr.on('data', (chunk: Buffer) => {
      errors += chunk.toString()
    })
    this.#running = { nspawn, exited: once(nspawn, 'close') }
    this.#running.pid = await eventually(
      'its systemd runs',
      () => systemdBelow(nspawn.pid!) ?? assert.fail(errors),
      30_000,
    )
    const state = async (): Promise<string> => (await this.attempt('systemctl is-system-running --wait')).stdout
    await pollSlowly(`${this.name} has booted`, async () => /running|degraded/.test(await state()), COMMAND_MS)
  }

  async reboot(): Promise<void> {
    await this.run('systemctl reboot --no-block')
    await within(`${this.name} shuts down`, this.#running!.exited, COMMAND_MS)
    await this.kill()
    await this.boot()
  }

  /** It sends and answers no packet from one moment to the next. */
  async switchOff(): Promise<void> {
    const { network } = this.#centre
    for (const other of network.hosts) if (other !== this.host) network.split([this.host], [other])
    await this.kill()
  }

  async kill(): Promise<void> {
    if (this.#running === undefined) return
    this.#centre.network.killProcesses(this.host)
    this.#running.nspawn.kill('SIGKILL')
    await this.#running.exited
    this.#running = undefined
    await eventually('its control groups are empty', () => this.#groups.every(removeGroup), 30_000)
  }

  /** Puts Node and the packages of a project where `npm install --global` would. @param folder below /media/shared */
  async installPackages(folder: string): Promise<void> {
    await this.run(`rm -rf /usr/local/lib/node_modules && cp -r /media/shared/${folder} /usr/local/lib/node_modules`)
    await this.run('ln -sf ../lib/node_modules/.bin/greenroom /media/shared/node /usr/local/bin/')
  }

  /** Runs a line of shell as root, in its home. It must succeed. */
  async run(line: string, input = ''): Promise<string> {
    return outputOf(`${this.name}: ${line}`, await this.attempt(line, input))
  }

  async attempt(line: string, input = ''): Promise<Ran> {
    const enter = ['nsenter', '--all', '--root', '--wd', `--target=${this.#running!.pid}`]
    const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root' }
    return await attempt([...enter, 'sh', '-c', `cd; ${line}`], input, env, '/')
  }
}

async function attempt(command: readonly string[], input: string, env: NodeJS.ProcessEnv, cwd: string): Promise<Ran> {
  const { promise, resolve } = Promise.withResolvers<Ran>()
  const options = { env, cwd, timeout: deadline(COMMAND_MS), killSignal: 'SIGKILL', maxBuffer: 2 ** 26 } as const
  const child = execFile(command[0]!, command.slice(1), options, (error, stdout, stderr) =>
    resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout: stdout.trim(), stderr: stderr.trim() }),
  )
  // A command need not read its input.
  child.stdin!.on('error', () => {}).end(input)
  return await promise
}

function outputOf(what: string, { code, stdout, stderr }: Ran): string {
  assert.equal(code, 0, `${what}\n${stdout}\n${stderr}`)
  return stdout
}

function systemdBelow(pid: number): number | undefined {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)
  return children.find((child) => readFileSync(`/proc/${child}/comm`, 'utf8') === 'systemd\n')
}

/** Throws while a process is in it. */
function removeGroup(group: string): boolean {
  if (!existsSync(group)) return true
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroup(join(group, entry.name))
  rmdirSync(group)
  return true
}
