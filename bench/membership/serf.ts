// Debian's Serf agent, as a member of a counted mesh. Its log says what it knows.
import { spawn, spawnSync } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Member } from '../../test/hosts/support/counted/mesh.ts'
import type { Host } from '../../test/hosts/support/network.ts'
import { execute } from '../../test/support/installed.ts'

/** Roots encrypt everything, so Serf does too. */
const KEY = Buffer.alloc(32, 1).toString('base64')

export function whyNoSerf(): string | undefined {
  return spawnSync('serf', ['version']).error === undefined ? undefined : 'serf is not installed'
}

export async function startSerf(profile: 'lan' | 'wan', host: Host, seed?: Host): Promise<Member> {
  const name = `serf-${host.number}`
  const [command, ...serf] = [...host.command, 'serf']
  const options = [`-node=${name}`, `-bind=${host.address}`, `-profile=${profile}`, `-encrypt=${KEY}`]
  const join = seed === undefined ? [] : [`-join=${seed.address}`]
  const agent = spawn(command, [...serf, 'agent', ...options, ...join], { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(agent, 'exit')
  const log = new AgentLog(agent.stdout)
  const tell = async (...args: string[]): Promise<void> => {
    await execute(command, [...serf, ...args], '/')
  }
  await Promise.race([log.until(() => log.living.has(name)), exited])
  if (agent.exitCode !== null) throw new Error(`${name} has not started`)
  return {
    name,
    host,
    pid: agent.pid!,
    kill: async () => {
      agent.kill('SIGKILL')
      await exited
    },
    untilMembers: (names) =>
      log.until(() => log.living.size === names.length && names.every((one) => log.living.has(one))),
    removed: async () => [...log.removed],
    gossipSent: async () => Number.NaN,
    setTag: (tag) => tell('tags', '-set', `tag=${tag}`),
    // Every agent gets every event.
    subscribe: async () => {},
    publish: (topic) => tell('event', '-coalesce=false', topic, 'news'),
    untilReceived: (count) => log.until(() => log.events >= count),
  }
}

class AgentLog {
  readonly living = new Set<string>()
  readonly removed = new Set<string>()
  events = 0
  readonly #changes = new EventEmitter()

  constructor(output: NodeJS.ReadableStream) {
    createInterface(output).on('line', (line) => this.#read(line))
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await once(this.#changes, 'line')
  }

  #read(line: string): void {
    const [, change, name = ''] = /serf: EventMember(Join|Failed): (\S+)/.exec(line) ?? []
    if (change === 'Join') this.living.add(name)
    if (change === 'Failed') {
      this.living.delete(name)
      this.removed.add(name)
    }
    if (line.includes('Received event: user-event')) this.events += 1
    this.#changes.emit('line')
  }
}
