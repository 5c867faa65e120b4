import { MeshView } from '../../../../cli/kit/mesh/mesh-view.ts'
import { LOOK } from '../../../../discovery/shell/builtins.ts'
import { sleep } from '../../../../index.ts'
import type { DiscoverySnapshot, MemberSnapshot, MeshObserver } from '../../../../observe.ts'

/** A stand-in for a mesh that is too large to run in a test. It counts what is asked of it. */
export class LargeMesh {
  readonly members: MemberSnapshot[] = []
  /** The ids of the polled actors, in order. */
  readonly polled: string[] = []
  /** Polls of these ids throw. */
  readonly failures = new Map<string, Error>()
  /** The ids of the actors that run as threads. */
  readonly threads = new Set<string>()
  /** Sent before the log lines. */
  readonly gaps: object[] = []
  /** By root. */
  readonly arrivals = new Map<string, DiscoverySnapshot['arrivals']>()
  /** How many snapshots the roots were asked for. */
  looks = 0
  observers = 0
  logLines = 0
  readonly #hosts: number

  constructor(hosts: number, actorsEach: number) {
    this.#hosts = hosts
    for (let host = 1; host <= hosts; host++)
      for (let actor = 0; actor < actorsEach; actor++) {
        const [name, root] = [actor === 0 ? `host-${host}` : `worker-${host}-${actor}`, idOf(`host-${host}`)]
        this.members.push({
          name,
          id: idOf(name),
          root,
          parent: actor === 0 ? null : root,
          status: this.members.length % 1_000 === 777 ? 'suspect' : 'up',
          incarnation: Date.now() - 3_600_000,
          refutations: 0,
          changes: 0,
          addresses: [],
          modules: [],
          tags: [`zone=${host % 3}`],
          groups: actor === 0 ? [] : ['workers'],
          version: null,
          linked: true,
        })
      }
  }

  readonly connect = async (): Promise<MeshView> => {
    const { members, logLines } = this
    const arbiter = { ...members[0], term: 1 }
    const snapshot = {
      arbiter,
      election: {},
      reigns: [],
      digest: '',
      suspicions: [],
      links: [],
    } as unknown as DiscoverySnapshot
    const observer = {
      gate: members[0],
      snapshot: async () => snapshot,
      portal: (member: MemberSnapshot) => ({
        call: async (id: string) => (id === LOOK.id ? this.#look(member) : this.#vitals(member)),
        ping: async () => 1,
        describe: async () => [],
      }),
      events: ({ follow = true }) => (follow ? thenWait([]) : []),
      logs: () =>
        thenWait([
          ...this.gaps,
          ...Array.from({ length: logLines }, (_, i) => ({
            at: i,
            seq: i + 1,
            level: 'info',
            area: 'actor',
            text: `line ${i + 1}`,
          })),
        ]),
      leave: async () => {
        this.observers -= 1
      },
    }
    this.observers += 1
    return new MeshView(observer as unknown as MeshObserver, snapshot, members)
  }

  /** The roots form a ring, and each is linked to its children too. */
  #look({ id }: MemberSnapshot): object {
    this.looks += 1
    if (this.failures.has(id)) throw this.failures.get(id)!
    const roots = this.members.filter(({ parent }) => parent === null)
    const place = roots.findIndex((root) => root.id === id)
    const neighbours = [roots.at(place - 1), roots[(place + 1) % roots.length]]
    return {
      links: [...neighbours, ...this.members.filter(({ parent }) => parent === id)],
      arrivals: this.arrivals.get(id) ?? [],
    }
  }

  #vitals(member: MemberSnapshot): object {
    this.polled.push(member.id)
    if (this.failures.has(member.id)) throw this.failures.get(member.id)!
    const index = this.members.indexOf(member)
    const uptimeMs = performance.now()
    const started = Math.round((uptimeMs * (1 + (index % 17))) / 100)
    const calls = { started, failed: 0, latency: { buckets: [[900, started]] } }
    const root = idOf(`host-${1 + ((index * 7 + (index >> 5)) % this.#hosts)}`)
    return {
      host: 'rack',
      platform: 'linux',
      arch: 'x64',
      pid: index,
      startMethod: this.threads.has(member.id) ? 'thread' : 'process',
      logLevel: 'info',
      versions: { greenroom: '1.2.3', node: process.versions.node, program: null },
      cpu: { share: 0.02 },
      memory: { rssBytes: 90e6, heapUsedBytes: 20e6 },
      eventLoop: { delayMs: null },
      discovery: { joined: true, stretch: 1, heard: 1 },
      children: { restarts: 0 },
      streams: [],
      connections: [],
      leftOut: 0,
      patterns: [],
      traffic: root === member.root ? [] : [{ root, calls: started, bytesSent: 90 * started, bytesReceived: 0 }],
      stats: { since: 0, uptimeMs, served: calls, made: calls, functions: [], bytes: {}, streams: {} },
    }
  }
}

export function idOf(name: string): string {
  return name.padStart(52, 'x')
}

async function* thenWait(items: readonly object[]): AsyncGenerator<object> {
  yield* items
  await sleep(3_600_000)
}
