import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ownStartTime, isRunning } from '../../../node/system/platform.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { isRelayedRun, relayAllRoutes } from './relayed.ts'

/** Matches our namespace names: the owner's pid, its start time and the host number. */
const NAME = /^greenroom-(\d+)-(\d+)-(\d+)$/
/** Maximum hosts in a network. Each gets a /24 of the range that RFC 2544 reserves for tests. */
const MAX_HOSTS = 200
/** Timeout for a system command. */
const COMMAND_MS = 10_000
/** Addresses of a NAT router and the host behind it. */
const HOME = ['192.168.1.1', '192.168.1.2'] as const
/** The directory of per-namespace configuration files. */
const CONFIGURATION = '/etc/netns'

/** A simulated host: one network namespace. Start programs in it with {@link Host.command}. */
export interface Host {
  /** From 1. */
  readonly number: number
  /** The current IPv4 address. */
  readonly address: string
  /** The command prefix that runs a program on this host. */
  readonly command: readonly string[]
  /** Reads the host's kernel traffic counters. */
  traffic(): Traffic
}

interface Traffic {
  readonly sentBytes: number
  readonly receivedBytes: number
  readonly sentPackets: number
  readonly receivedPackets: number
  /** Outbound TCP connection attempts. */
  readonly dials: number
  /** Inbound TCP connections so far. */
  readonly accepted: number
  /** Established TCP sockets. */
  readonly connections: number
}

/**
 * Network namespaces around a router with no outside route. Disposal kills their processes and removes them. Namespaces
 * left by a killed run are removed when the next network is created.
 */
export interface Network extends Disposable {
  readonly hosts: readonly Host[]
  /** The command prefix that runs a program on the router. */
  readonly router: readonly string[]
  /** Silently drops all packets from one host to another, in that direction only. */
  cut(from: Host, to: Host): void
  /** Cuts both ways between every host of one side and every host of the other. */
  split(side: readonly Host[], other: readonly Host[]): void
  /** Sets a host's link down or up. Connections are not closed, and the router reports the host as unreachable. */
  plug(host: Host, state: 'up' | 'down'): void
  /** The ids of a host's processes. */
  pidsOn(host: Host): number[]
  /** Sends SIGKILL to every process of a host. */
  killProcesses(host: Host): void
  /** Moves a host to another address in its subnet, as a new DHCP lease would. */
  readdress(host: Host): void
  /** Adds an unconnected interface with the given address. */
  addInterface(host: Host, name: string, address: string): void
  /** Links two hosts directly, bypassing the router. */
  wire(a: Host, b: Host): void
  /** Replaces a host's /etc/hosts with one that maps `name` to `addresses`. */
  name(on: Host, name: string, addresses: readonly string[]): void
  /**
   * Makes a host a home router and returns a new host behind it. All such hosts have the same private address. Use
   * `translate` to set up NAT.
   */
  behind(host: Host): Host
  /** Undoes all cuts and restores all links. */
  heal(): void
  /** Sets the DNS server for programs started on `host` from now on, and the seconds that they wait for it; default 1. */
  askForNames(host: Host, server: Host, seconds?: number): void
}

/** Why no network can be made here; undefined when it can. */
export function whyNoNetwork(): string | undefined {
  if (process.platform !== 'linux') return 'network namespaces are a thing of Linux'
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  try {
    makeNetwork(1)[Symbol.dispose]()
    return undefined
  } catch (error) {
    return `network namespaces do not work here: ${(error as Error).message}`
  }
}

/** `routed`: each host has its own subnet. `switched`: all hosts and the router share one subnet. */
type Wiring = 'routed' | 'switched'

/** @param count of hosts, 1 to 200 */
export function makeNetwork(count: number, wiring: Wiring = 'routed'): Network {
  if (!(Number.isInteger(count) && count > 0 && count <= MAX_HOSTS))
    throw new RangeError(`a network has 1 to ${MAX_HOSTS} hosts, got ${count}`)
  removeLeftovers()
  return new Namespaces(count, wiring)
}

/** The name of the bridge device. */
const SWITCH = 'lan'

let made = 0

class Namespaces implements Network {
  readonly hosts: readonly Host[]
  readonly router: readonly string[]
  readonly #router: string
  readonly #names: string[]
  readonly #cuts = new Map<string, number>()
  readonly #unplugged = new Set<Host>()
  /** By number of the host. */
  readonly #addresses = new Map<number, string>()
  readonly #onExit = (): void => this[Symbol.dispose]()

  constructor(count: number, wiring: Wiring) {
    const owner = `greenroom-${process.pid}-${ownStartTime() ?? 0}`
    const base = made
    made += count + 1
    this.#router = `${owner}-${base}`
    this.router = ['ip', 'netns', 'exec', this.#router]
    const names = Array.from({ length: count }, (_, i) => `${owner}-${base + i + 1}`)
    this.#names = [this.#router, ...names]
    process.once('exit', this.#onExit)
    try {
      for (const name of this.#names) run('ip', ['netns', 'add', name])
      allowForwarding(this.#router)
      if (wiring === 'switched') this.#addSwitch()
      this.hosts = names.map((name, i) => this.#attach(name, i + 1, wiring))
      for (const name of names) untilPluggedIn(name)
      if (isRelayedRun() && wiring === 'routed' && count > 1) relayAllRoutes(this.router)
    } catch (error) {
      this[Symbol.dispose]()
      throw error
    }
  }

  cut(from: Host, to: Host): void {
    const key = `${from.number} ${to.number}`
    if (this.#cuts.has(key)) return
    const preference = 1_000 + from.number * MAX_HOSTS + to.number
    this.#cuts.set(key, preference)
    this.#rule('add', preference, 'from', from.address, 'to', to.address, 'blackhole')
  }

  split(side: readonly Host[], other: readonly Host[]): void {
    for (const a of side) {
      for (const b of other) {
        this.cut(a, b)
        this.cut(b, a)
      }
    }
  }

  plug(host: Host, state: 'up' | 'down'): void {
    if (state === 'up') this.#unplugged.delete(host)
    else this.#unplugged.add(host)
    run('ip', ['-n', this.#router, 'link', 'set', `h${host.number}`, state])
  }

  pidsOn(host: Host): number[] {
    return pidsIn(this.#names[host.number] ?? '')
  }

  killProcesses(host: Host): void {
    killProcesses(this.#names[host.number] ?? '')
  }

  readdress(host: Host): void {
    const name = this.#names[host.number] ?? ''
    const [before, last] = [host.address, Number(host.address.split('.').at(-1))]
    const after = before.replace(/\d+$/, String(last + 1))
    run('ip', ['-n', name, 'address', 'del', `${before}/24`, 'dev', 'eth0'])
    run('ip', ['-n', name, 'address', 'add', `${after}/24`, 'dev', 'eth0'])
    run('ip', ['-n', name, 'route', 'replace', 'default', 'via', gatewayOf(host.number)])
    this.#addresses.set(host.number, after)
  }

  addInterface(host: Host, name: string, address: string): void {
    const namespace = this.#names[host.number] ?? ''
    const other = `${name}-end`
    run('ip', ['-n', namespace, 'link', 'add', name, 'type', 'veth', 'peer', 'name', other])
    run('ip', ['-n', namespace, 'address', 'add', `${address}/24`, 'dev', name])
    for (const device of [name, other]) run('ip', ['-n', namespace, 'link', 'set', device, 'up'])
  }

  wire(a: Host, b: Host): void {
    const [from, to] = [this.#names[a.number] ?? '', this.#names[b.number] ?? '']
    const [end, otherEnd] = [`to${b.number}`, `to${a.number}`]
    run('ip', ['link', 'add', end, 'netns', from, 'type', 'veth', 'peer', 'name', otherEnd, 'netns', to])
    const ways = [
      [from, end, b.address],
      [to, otherEnd, a.address],
    ] as const
    for (const [name, device, address] of ways) {
      run('ip', ['-n', name, 'link', 'set', device, 'up'])
      run('ip', ['-n', name, 'route', 'add', address, 'dev', device])
    }
  }

  name(on: Host, name: string, addresses: readonly string[]): void {
    const directory = join(CONFIGURATION, this.#names[on.number] ?? '')
    mkdirSync(directory, { recursive: true })
    // Write in place, because running programs have this file bind-mounted.
    writeFileSync(
      join(directory, 'hosts'),
      ['127.0.0.1 localhost', ...addresses.map((one) => `${one} ${name}`), ''].join('\n'),
    )
  }

  behind(host: Host): Host {
    const outer = this.#names[host.number] ?? ''
    const inner = `${outer.slice(0, outer.lastIndexOf('-'))}-${made++}`
    this.#names.push(inner)
    const [gateway, address] = HOME
    run('ip', ['netns', 'add', inner])
    run('ip', ['link', 'add', 'home', 'netns', outer, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', inner])
    run('ip', ['-n', outer, 'address', 'add', `${gateway}/24`, 'dev', 'home'])
    run('ip', ['-n', inner, 'address', 'add', `${address}/24`, 'dev', 'eth0'])
    run('ip', ['-n', outer, 'link', 'set', 'home', 'up'])
    for (const device of ['lo', 'eth0']) run('ip', ['-n', inner, 'link', 'set', device, 'up'])
    run('ip', ['-n', inner, 'route', 'add', 'default', 'via', gateway])
    allowForwarding(outer)
    untilPluggedIn(inner)
    const command = ['ip', 'netns', 'exec', inner]
    return { number: this.#names.length - 1, address, command, traffic: () => trafficIn(command) }
  }

  heal(): void {
    for (const preference of this.#cuts.values()) this.#rule('del', preference)
    this.#cuts.clear()
    for (const host of this.#unplugged) this.plug(host, 'up')
  }

  askForNames(host: Host, server: Host, seconds = 1): void {
    const directory = join(CONFIGURATION, host.command.at(-1) ?? '')
    mkdirSync(directory, { recursive: true })
    // `ip netns exec` mounts this over /etc/resolv.conf.
    writeFileSync(
      join(directory, 'resolv.conf'),
      `nameserver ${server.address}\noptions timeout:${seconds} attempts:1\n`,
    )
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#onExit)
    for (const name of this.#names) remove(name)
  }

  #addSwitch(): void {
    run('ip', ['-n', this.#router, 'link', 'add', SWITCH, 'type', 'bridge'])
    run('ip', ['-n', this.#router, 'address', 'add', `${gatewayOf(0)}/24`, 'dev', SWITCH])
    run('ip', ['-n', this.#router, 'link', 'set', SWITCH, 'up'])
  }

  #attach(name: string, number: number, wiring: Wiring): Host {
    const [address, gateway] =
      wiring === 'routed' ? [`198.18.${number}.2`, gatewayOf(number)] : [`198.18.0.${number + 1}`, gatewayOf(0)]
    const end = `h${number}`
    run('ip', ['link', 'add', end, 'netns', this.#router, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name])
    if (wiring === 'routed') run('ip', ['-n', this.#router, 'address', 'add', `${gateway}/24`, 'dev', end])
    else run('ip', ['-n', this.#router, 'link', 'set', end, 'master', SWITCH])
    run('ip', ['-n', this.#router, 'link', 'set', end, 'up'])
    run('ip', ['-n', name, 'address', 'add', `${address}/24`, 'dev', 'eth0'])
    for (const device of ['lo', 'eth0']) run('ip', ['-n', name, 'link', 'set', device, 'up'])
    run('ip', ['-n', name, 'route', 'add', 'default', 'via', gateway])
    const command = ['ip', 'netns', 'exec', name]
    const addresses = this.#addresses.set(number, address)
    return {
      number,
      get address() {
        return addresses.get(number) ?? ''
      },
      command,
      traffic: () => trafficIn(command),
    }
  }

  #rule(verb: 'add' | 'del', preference: number, ...what: readonly string[]): void {
    run('ip', ['-n', this.#router, 'rule', verb, 'pref', String(preference), ...what])
  }
}

function allowForwarding(name: string): void {
  run('ip', ['netns', 'exec', name, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward'])
}

function gatewayOf(number: number): string {
  return `198.18.${number}.1`
}

function trafficIn([program = '', ...args]: readonly string[]): Traffic {
  return parseTraffic(run(program, [...args, 'cat', '/proc/net/dev', '/proc/net/snmp']))
}

/** The counters of the host on which a process runs. Unlike {@link Host.traffic}, it starts no program. */
export function trafficOf(pid: number): Traffic {
  return parseTraffic(['dev', 'snmp'].map((file) => readFileSync(`/proc/${pid}/net/${file}`, 'utf8')).join(''))
}

function parseTraffic(text: string): Traffic {
  const device = /^\s*eth0:\s*(.*)$/m.exec(text)?.[1]?.trim().split(/\s+/).map(Number) ?? []
  const [names = [], values = []] = [...text.matchAll(/^Tcp: (.*)$/gm)].map(([, line = '']) => line.split(' '))
  const tcp = (name: string): number => Number(values[names.indexOf(name)])
  return {
    receivedBytes: device[0] ?? Number.NaN,
    receivedPackets: device[1] ?? Number.NaN,
    sentBytes: device[8] ?? Number.NaN,
    sentPackets: device[9] ?? Number.NaN,
    dials: tcp('ActiveOpens'),
    accepted: tcp('PassiveOpens'),
    connections: tcp('CurrEstab'),
  }
}

/** Removes the namespaces of killed runs. */
function removeLeftovers(): void {
  for (const line of run('ip', ['netns', 'list']).split('\n')) {
    const [name = ''] = line.split(' ')
    const [, pid, startedAt] = NAME.exec(name) ?? []
    if (pid !== undefined && startedAt !== undefined && !isRunning(Number(pid), startedAt)) remove(name)
  }
}

function pidsIn(name: string): number[] {
  const pids =
    spawnSync('ip', ['netns', 'pids', name], { encoding: 'utf8', timeout: deadline(COMMAND_MS) }).stdout ?? ''
  return pids.split('\n').filter(Boolean).map(Number)
}

function killProcesses(name: string): void {
  for (const pid of pidsIn(name)) {
    try {
      if (isAlive(pid)) process.kill(pid, 'SIGKILL')
    } catch {
      // The process has exited.
    }
  }
}

/** Kills a namespace's processes, then removes it with its veth pair. */
function remove(name: string): void {
  killProcesses(name)
  spawnSync('ip', ['netns', 'del', name], { timeout: deadline(COMMAND_MS) })
  rmSync(join(CONFIGURATION, name), { recursive: true, force: true })
}

/** A link comes up after a short delay. Until then, programs on the host do not see its address. */
function untilPluggedIn(name: string): void {
  const end = performance.now() + COMMAND_MS
  while (!run('ip', ['-n', name, '-o', 'link', 'show', 'eth0']).includes('state UP')) {
    if (performance.now() > end) throw new Error(`the cable of ${name} is not in after ${COMMAND_MS} ms`)
  }
}

function run(program: string, args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: 'utf8',
    timeout: deadline(COMMAND_MS),
  })
  if (status === 0) return stdout
  throw new Error(`${[program, ...args].join(' ')}: ${error?.message ?? stderr.trim()}`)
}
