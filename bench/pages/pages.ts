// Measures what pages that watch one key cost their gateway and the member, beside a room of Socket.IO.
import { type Command, type Reading, serve } from '../driver.ts'
import { Audience, IS_BRIEF, KEYS } from './audience.ts'
import { burstTimes, tickBytes } from './one-page.ts'
import { installProject } from './project.ts'
import { Site } from './site.ts'
import type { System } from './workload.ts'

const [FEW, MANY, STUCK] = IS_BRIEF ? [20, 100, 2] : [2_000, 10_000, 100]
/** Windows in one turn of changes. */
const CHANGE_WINDOWS = 5
/** The first starts in a project fill its caches, and need more memory. */
const COLD_STARTS = 3

const AUDIENCES = {
  'socket.io': ['socket.io', FEW],
  users: ['users', FEW],
  invited: ['invited', FEW],
  subscribed: ['subscribed', FEW],
  many: ['users', MANY],
} as const satisfies Record<string, readonly [System, number]>

type Name = keyof typeof AUDIENCES
type Costs = Record<string, number>

const RIVALS: readonly Name[] = ['socket.io', 'users', 'invited', 'subscribed']

using project = await installProject('socket.io@4.8.4', 'socket.io-client@4.8.4')
await using sites = new AsyncDisposableStack()
const running = new Map<Name, Audience>()

async function measure(command: Command): Promise<Reading> {
  if (command.type === 'profile') return await profile(command)
  if (command.type !== 'pages') throw new Error(`pages do not measure '${command.type}'`)
  const turnMs = CHANGE_WINDOWS * command.windowMs
  switch (command.what) {
    case 'edits':
      return await editsOfOnePage(turnMs)
    case 'idle':
      return overSocketIo(await idleCosts(await runOnly(RIVALS)))
    case 'change':
      return overSocketIo(await changeCosts(await runOnly(RIVALS), turnMs))
    case 'many':
      return await manyOverFew(turnMs)
    case 'stuck':
      return await besideStuckPages(turnMs)
  }
}

/** Starts the audiences that do not run yet, and ends all others. */
async function runOnly(names: readonly Name[]): Promise<Audience[]> {
  for (const [name, { site }] of running) {
    if (names.includes(name)) continue
    running.delete(name)
    await site[Symbol.asyncDispose]()
  }
  const start = async (name: Name): Promise<Audience> => {
    const [system, size] = AUDIENCES[name]
    const audience = await Audience.gather(sites.use(await Site.start(project, system)), size)
    running.set(name, audience)
    return audience
  }
  return await Promise.all(names.map(async (name) => running.get(name) ?? (await start(name))))
}

async function editsOfOnePage(turnMs: number): Promise<Reading> {
  await runOnly([])
  await using site = await Site.start(project, 'users')
  return { ...(await burstTimes(site, turnMs)), ...(await tickBytes(site)) }
}

async function idleCosts(audiences: readonly Audience[]): Promise<Costs[]> {
  const idle = await Promise.all(audiences.map((audience) => audience.idleCpu()))
  return await Promise.all(audiences.map(async (audience, i) => ({ idle: idle[i]!, ...(await audience.memory()) })))
}

async function changeCosts(audiences: readonly Audience[], turnMs: number): Promise<Costs[]> {
  const costs: Costs[] = []
  for (const audience of audiences) costs.push({ change: (await audience.changes(turnMs)).cpuUsPerPage })
  return costs
}

/** @param costs in the order of `RIVALS` */
function overSocketIo(costs: readonly Costs[]): Reading {
  const reading: Costs = {}
  for (const [i, name] of RIVALS.entries()) {
    for (const [cost, value] of Object.entries(costs[i]!)) {
      reading[`${cost}-${name}`] = value
      reading[`${cost}-${name}-over`] = value / costs[0]![cost]!
    }
  }
  return reading
}

async function manyOverFew(turnMs: number): Promise<Reading> {
  const audiences = await runOnly(['users', 'many'])
  const [fewIdle, manyIdle] = await idleCosts(audiences)
  const [fewChange, manyChange] = await changeCosts(audiences, turnMs)
  const few = { ...fewIdle, ...fewChange }
  const reading: Costs = {}
  for (const [cost, value] of Object.entries({ ...manyIdle, ...manyChange })) {
    // The other costs are already for each page.
    const scale = cost === 'idle' ? FEW / MANY : 1
    reading[`${cost}-many`] = value
    reading[`${cost}-many-over`] = (scale * value) / few[cost]!
  }
  return reading
}

async function besideStuckPages(turnMs: number): Promise<Reading> {
  const [audience] = (await runOnly(['many'])) as [Audience]
  const alone = (await audience.changes(turnMs)).deliveryMs
  await using _stuck = await audience.site.openStuck(STUCK, KEYS)
  const beside = (await audience.changes(turnMs)).deliveryMs
  return { delivery: alone, 'delivery-stuck': beside, 'delivery-over': beside / alone }
}

/** Profiles the gateway of users' pages as the caller, and its member as the callee. */
async function profile({ command, caller, callee }: Extract<Command, { type: 'profile' }>): Promise<Reading> {
  await measure(command)
  const { server } = (running.get('many') ?? running.get('users')!).site
  await server.call('ask', 'startProfile')
  const reading = await measure(command)
  await server.call('ask', { profileInto: caller }, { profileInto: callee })
  return reading
}

for (let start = 0; start < COLD_STARTS; start++) {
  await using _site = await Site.start(project, 'invited')
}
await serve(measure, new Promise(() => {}))
