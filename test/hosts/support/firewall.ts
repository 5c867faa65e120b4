import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { deadline } from '../../support/headroom.ts'
import type { Host } from './network.ts'

/** Timeout for a system command. */
const COMMAND_MS = 10_000

/** Returns why nftables cannot be used, or undefined if it can. @param host any host */
export function whyNoFirewall(host: Host): string | undefined {
  const { error, status, stderr } = nft(host, 'list ruleset\n')
  if (error !== undefined) return `nftables is not there (${error.message})`
  return status === 0 ? undefined : `nftables does not work here: ${stderr.trim()}`
}

/** Blocks all inbound traffic except replies and connections to `port`. */
export function openOnly(host: Host, port: number, verdict: Verdict = 'drop'): void {
  const { status, stderr } = nft(
    host,
    `table inet greenroom {
      chain input {
        type filter hook input priority 0; policy drop;
        iif lo accept
        ct state established,related accept
        tcp dport ${port} accept
        meta l4proto tcp ${verdict}
      }
    }\n`,
  )
  if (status !== 0) throw new Error(`nft on host ${host.number}: ${stderr.trim()}`)
}

/** Blocks all inbound TCP connections from other hosts. */
export function closePorts(host: Host, verdict: Verdict): void {
  const { status, stderr } = nft(
    host,
    `table inet greenroom {
      chain input {
        type filter hook input priority 0
        ct state established,related accept
        iifname eth0 meta l4proto tcp ${verdict}
      }
    }\n`,
  )
  if (status !== 0) throw new Error(`nft on host ${host.number}: ${stderr.trim()}`)
}

/** The local and remote port of each TCP connection to another host. */
export function openPorts(host: Host, exceptPid?: number): [near: string, far: string][] {
  const [ip = '', ...inHost] = host.command
  const list = ['ss', '-Htnp', 'state', 'established', 'not', 'dst', '127.0.0.1']
  const { stdout } = spawnSync(ip, [...inHost, ...list], { encoding: 'utf8', timeout: deadline(COMMAND_MS) })
  return [...stdout.matchAll(/:(\d+) +\S+:(\d+) .*pid=(\d+)/g)]
    .filter(([, , , pid]) => Number(pid) !== exceptPid)
    .map(([, near, far]) => [near!, far!])
}

/**
 * Makes a router drop the packets of a host's open TCP connections, as a firewall does that has forgotten them.
 *
 * @param router the command prefix of the router
 * @param options `exceptPid` spares the connections of one process; `blocksNew` drops new connections too
 */
export function forgetConnections(
  router: readonly string[],
  host: Host,
  { exceptPid, blocksNew = false }: { readonly exceptPid?: number; readonly blocksNew?: boolean } = {},
): Disposable {
  return filterForwarded(router, [
    ...rulesForOpen(host, 'drop', exceptPid),
    ...(blocksNew ? ['tcp flags syn drop'] : []),
  ])
}

/** Makes a router refuse all new TCP connections. Open ones go on. */
export function refuseDials(router: readonly string[]): Disposable {
  return filterForwarded(router, ['tcp flags syn reject with tcp reset'])
}

/** Makes a router answer the next packet of each of a host's open TCP connections with a reset. */
export function resetConnections(router: readonly string[], host: Host): Disposable {
  return filterForwarded(router, rulesForOpen(host, 'reject with tcp reset'))
}

/**
 * Makes a router drop a host's large packets after some bytes of them, until disposal. TCP then sends them again, so the
 * data is only late. Connections that carry little, such as probes, go on.
 */
export function stallData(
  router: readonly string[],
  from: Host,
  afterBytes: number,
): Disposable & { readonly hasBegun: () => boolean } {
  const filter = filterForwarded(router, [
    `ip saddr ${from.address} meta length > 1400 quota over ${afterBytes} bytes counter drop`,
  ])
  return { ...filter, hasBegun: () => /counter packets [1-9]/.test(filter.list()) }
}

/** What a firewall does with a packet. Both kinds of `reject` make a dial fail with ECONNREFUSED. */
export type Verdict = 'drop' | 'reject' | 'reject with tcp reset'

/** Makes a router block all TCP between a host and some others, in both directions. */
export function block(
  router: readonly string[],
  host: Host,
  others: readonly Host[],
  verdict: Verdict,
): Disposable & { readonly hasBegun: () => boolean } {
  const pairs = others.flatMap(({ address }) => [`${host.address} . ${address}`, `${address} . ${host.address}`])
  const filter = filterForwarded(router, [
    `ip saddr . ip daddr { ${pairs.join(', ')} } meta l4proto tcp counter ${verdict}`,
  ])
  return { ...filter, hasBegun: () => /counter packets [1-9]/.test(filter.list()) }
}

function rulesForOpen(host: Host, verdict: Verdict, exceptPid?: number): string[] {
  const pairs = openPorts(host, exceptPid).flatMap(([near, far]) => [`${near} . ${far}`, `${far} . ${near}`])
  return pairs.length === 0 ? [] : [`tcp sport . tcp dport { ${pairs.join(', ')} } ${verdict}`]
}

let tables = 0

/** Adds rules to a router until disposal. Each call has a table of its own, so faults may overlap. */
function filterForwarded(router: readonly string[], rules: readonly string[]): Disposable & { list(): string } {
  const table = `table inet fault${++tables}`
  const apply = (script: string): string => {
    const { status, stdout, stderr } = nft({ command: router }, script)
    if (status !== 0) throw new Error(`nft on the router: ${stderr.trim()}`)
    return stdout
  }
  apply(`${table} {
    chain forward {
      type filter hook forward priority 0
      ${rules.join('\n')}
    }
  }\n`)
  return { list: () => apply(`list ${table}\n`), [Symbol.dispose]: () => void apply(`delete ${table}\n`) }
}

/** An IPv4 address with a port. */
export interface Endpoint {
  readonly address: string
  readonly port: number
}

/** Makes a router send new connections for a floating address to `holder`. Open ones stay with the earlier holder. */
export function pointFloatingAddress(router: readonly string[], floating: Endpoint, holder: Endpoint): void {
  const { status, stderr } = nft(
    { command: router },
    `add table ip floating
    flush table ip floating
    table ip floating {
      chain point {
        type nat hook prerouting priority dstnat
        ip daddr ${floating.address} tcp dport ${floating.port} dnat to ${holder.address}:${holder.port}
      }
    }\n`,
  )
  if (status !== 0) throw new Error(`nft on the router: ${stderr.trim()}`)
}

export interface Translation {
  /** The action for unsolicited inbound connections. Default `drop`. */
  readonly strangers?: 'drop' | 'reject with tcp reset'
  /** Whether source ports are preserved where possible, or randomised. Default `kept`. */
  readonly ports?: 'kept' | 'random'
  /** A port forwarded to a host behind the router. */
  readonly open?: { readonly port: number; readonly to: Host }
}

/** Makes a router a NAT that blocks unsolicited inbound connections, like a home router. */
export function translate(router: Host, { strangers = 'drop', ports = 'kept', open }: Translation = {}): void {
  const { status, stderr } = nft(
    router,
    `table inet greenroom {
      chain translate {
        type nat hook postrouting priority srcnat
        oifname eth0 masquerade${ports === 'random' ? ' fully-random' : ''}
      }
      chain opened {
        type nat hook prerouting priority dstnat
        ${open === undefined ? '' : `iifname eth0 tcp dport ${open.port} dnat ip to ${open.to.address}`}
      }
      chain input {
        type filter hook input priority 0
        ct state established,related accept
        iifname eth0 meta l4proto tcp ${strangers}
      }
      chain inward {
        type filter hook forward priority 0
        ct status dnat accept
        iifname eth0 ct state new drop
      }
    }\n`,
  )
  if (status !== 0) throw new Error(`nft on host ${router.number}: ${stderr.trim()}`)
}

function nft(host: Pick<Host, 'command'>, rules: string): SpawnSyncReturns<string> {
  const [ip = '', ...inHost] = host.command
  const path = `${process.env['PATH']}:/usr/sbin:/sbin`
  return spawnSync(ip, [...inHost, 'nft', '-f', '-'], {
    input: rules,
    encoding: 'utf8',
    timeout: deadline(COMMAND_MS),
    env: { ...process.env, PATH: path },
  })
}
