// The sources of the project that `ManyRoots` runs.

/** What a root has seen of its work. */
interface Work {
  readonly calls: number
  /** The messages of the calls that have failed. */
  readonly failures: readonly string[]
  readonly received: number
  readonly missed: number
}

/** What a root can be told to do. */
export interface RootCommands {
  /** Waits until its registry has exactly these roots. */
  untilRoots(names: readonly string[]): void
  /** The names of the roots that have ever left its registry. */
  removed(): string[]
  subscribe(topic: string): void
  publish(topic: string): void
  /** Waits until it has received this many messages in all, or was told of their loss. */
  untilReceived(count: number): void
  /** Calls the service and an entity now, and then once in each period. */
  startCalls(periodMs: number): void
  stopCalls(): void
  work(): Work
  /** The CPU time of its process so far, in milliseconds. */
  cpuMs(): number
}

export const ROOT_PROGRAM = `
import { once } from 'node:events'
import { currentActor, discovery, findActors, run, service, sleep, topic } from 'greenroom'
import { add, visits } from './shop.js'

const work = { calls: 0, failures: [], received: 0, missed: 0 }
const removed = new Set()
const isRoot = ({ name }) => name.startsWith('root-')
let calling

async function until(holds) {
  while (!holds()) await sleep(50)
}

async function callBoth() {
  for (const call of [() => service('shops').call('shop#price'), () => visits.get(currentActor().name).run(add)])
    await call().then(() => (work.calls += 1), (error) => work.failures.push(String(error)))
}

async function callInTurn(periodMs) {
  await sleep(Math.random() * periodMs)
  while (calling !== undefined) {
    await callBoth()
    await sleep(periodMs)
  }
}

const commands = {
  untilRoots: (names) =>
    until(() => {
      const roots = findActors().filter(isRoot)
      return roots.length === names.length && roots.every(({ name }) => names.includes(name))
    }),
  removed: () => [...removed],
  subscribe: async (name) => {
    const messages = await topic(name).subscribe({ onLag: (missed) => (work.missed += missed) })
    void (async () => {
      for await (const _ of messages) work.received += 1
    })()
  },
  publish: (name) => topic(name).publish('news'),
  untilReceived: (count) => until(() => work.received + work.missed >= count),
  startCalls: async (periodMs) => {
    await callBoth()
    calling = callInTurn(periodMs)
  },
  stopCalls: async () => {
    const last = calling
    calling = undefined
    await last
  },
  work: () => work,
  cpuMs: () => (process.cpuUsage().user + process.cpuUsage().system) / 1000,
}

await run(
  async () => {
    void (async () => {
      for await (const event of discovery.events()) if (event.type === 'down') removed.add(event.actor.name)
    })()
    process.on('message', async ({ id, command, args }) => {
      try {
        process.send({ id, value: await commands[command](...args) })
      } catch (error) {
        process.send({ id, error: String(error) })
      }
    })
    process.send({ id: 0 })
    await once(process, 'disconnect')
  },
  { profile: 'lan', logLevel: 'warn', ...JSON.parse(process.argv[2]) },
)
`

export const SHOP_SOURCE = `
import { entity, expose } from 'greenroom'
export const price = () => 9
export const add = (self) => (self.state.count += 1)
export const shop = expose(import.meta, { price }, 'shop')
export const visits = entity(import.meta, 'visits', { add }, { initial: () => ({ count: 0 }) })
`
