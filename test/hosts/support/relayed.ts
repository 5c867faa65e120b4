// The switch TEST_RELAYED=1. CONTRIBUTING.md describes it.
import { execFileSync, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { deadline } from '../../support/headroom.ts'

const SLOW_ROUTER = fileURLToPath(new URL('../fixtures/slow-router.ts', import.meta.url))
/** The round trip between the hub and each other host. */
const ROUND_TRIP_MS = 80
/** The usual ports of roots, and the free ones that Linux hands out. Web servers and databases keep direct links. */
const MESH_PORTS = '{ 4001-4099, 32768-60999 }'
const SLOW_PORT = 999
/** Timeout for a system command, and for the start of the slow link. */
const COMMAND_MS = 10_000

export function isRelayedRun(): boolean {
  return process.env['TEST_RELAYED'] === '1'
}

/**
 * Makes the first host that another dials the hub. From then on, the router slows dials of the hub and drops all others.
 * The slow link ends with the router's namespace.
 *
 * @param router the command prefix of the router
 */
export function relayAllRoutes([ip = '', ...inRouter]: readonly string[]): void {
  const run = (args: readonly string[], input = ''): string =>
    execFileSync(ip, [...inRouter, ...args], {
      input,
      encoding: 'utf8',
      timeout: deadline(COMMAND_MS),
      env: { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` },
    })
  const slowLink = [process.execPath, SLOW_ROUTER, String(SLOW_PORT), String(ROUND_TRIP_MS)]
  spawn(ip, [...inRouter, ...slowLink], { stdio: ['ignore', 'ignore', 'inherit'] }).unref()
  run(
    ['nft', '-f', '-'],
    `table ip relayed {
      set hub { type ipv4_addr; flags dynamic; size 1; }
      chain slow {
        type nat hook prerouting priority dstnat
        ip daddr & 0.0.0.255 == 0.0.0.1 accept comment "the router itself"
        ip daddr 198.18.0.0/15 tcp dport ${MESH_PORTS} add @hub { ip daddr }
        ip daddr @hub tcp dport ${MESH_PORTS} redirect to :${SLOW_PORT}
      }
      chain closed {
        type filter hook forward priority 0
        ct state new tcp dport ${MESH_PORTS} drop
      }
    }\n`,
  )
  const end = performance.now() + deadline(COMMAND_MS)
  while (run(['ss', '-Hltn', `sport = :${SLOW_PORT}`]) === '') {
    if (performance.now() > end) throw new Error('the slow link of the router has not started')
  }
}
