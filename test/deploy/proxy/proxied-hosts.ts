import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { type Machines, startMachines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { execute } from '../../support/installed.ts'
import { startTool } from '../../support/tool.ts'
import type { Answer, Visit } from './fixtures/visitor.ts'

const WITNESS = fileURLToPath(new URL('fixtures/witness.ts', import.meta.url))
const VISITOR = fileURLToPath(new URL('fixtures/visitor.ts', import.meta.url))

export const WEBSOCKET = { headers: { connection: 'Upgrade', upgrade: 'websocket' } }
export type HostName = 'alpha' | 'beta'

export function times<T>(count: number, ...items: T[]): T[] {
  return Array.from({ length: count }, () => items).flat()
}

/** A machine for a proxy, and two whose web servers record what arrives. */
export class ProxiedHosts extends AsyncDisposableStack {
  readonly machines: Machines = this.use(startMachines(3))
  readonly proxy: Host = this.machines.hosts[0]!
  readonly alpha: Host = this.machines.hosts[1]!
  readonly beta: Host = this.machines.hosts[2]!

  async serve(...names: HostName[]): Promise<void> {
    for (const name of names) {
      const server = startTool(...this[name].command, process.execPath, WITNESS, name, this.machines.directory)
      await this.use(server).waitFor(/listening/)
    }
  }

  async visit(...visits: Visit[]): Promise<Answer[]> {
    const [command, ...args] = [...this.proxy.command, process.execPath, VISITOR, JSON.stringify(visits)]
    return JSON.parse(await execute(command, args, this.machines.directory)) as Answer[]
  }

  /** The different answers to these visits, sorted. */
  async answers(...visits: Visit[]): Promise<string[]> {
    return [...new Set((await this.visit(...visits)).map(({ text }) => text))].toSorted()
  }

  /** The paths with this prefix that have reached a server, sorted. */
  arrivals(prefix: string): string[] {
    const paths = readFileSync(join(this.machines.directory, 'arrivals'), 'utf8').split('\n')
    return paths.filter((path) => path.startsWith(prefix)).toSorted()
  }
}

/** Sends 100 requests that the server drops, among those of a visitor, who must stay on one host. */
export async function expectDropsToHarmNobody(hosts: ProxiedHosts): Promise<void> {
  const [{ text, cookie = '' }] = (await hosts.visit({})) as [Answer]
  const good = { headers: { cookie } }
  const kinds = times<Visit>(25, {}, { bytes: 10 }, { bytes: 0, headers: { 'idempotency-key': 'a' } }, WEBSOCKET)
  const bad = kinds.map((kind, index) => ({ ...kind, path: `/drop/${index}` }))
  // These leave warm connections, if the proxy keeps any.
  await hosts.visit(...times(20, {}))
  const answers = await hosts.visit(...bad.flatMap((visit) => [visit, good]))
  expect(hosts.arrivals('/drop')).toEqual(bad.map(({ path }) => path).toSorted())
  expect(answers.map((one) => one.text)).toEqual(times<unknown>(bad.length, expect.stringMatching(/^50[23]/), text))
}
