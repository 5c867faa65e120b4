// Compares calls under a grant with calls to an open root. The two roots take turns.
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { currentActor, issueGrant, type Portal, run, waitForActor } from '../../index.ts'
import { echo } from '../actors.ts'
import { type Reading, serve } from '../driver.ts'
import { ARGUMENT } from '../subject.ts'
import { ratePerSecond } from '../timing/load.ts'
import { median } from '../timing/statistics.ts'

const TURNS = 12

const folder = await mkdtemp(join(tmpdir(), 'greenroom-bench-'))
const stops: (() => Promise<unknown>)[] = []
const died = Promise.withResolvers<never>()
died.promise.catch(() => {})
try {
  await writeFile(join(folder, 'secret'), randomBytes(32).toString('hex'), { mode: 0o600 })
  Object.assign(process.env, await machine('required'), { GREENROOM_SECRET_FILE: join(folder, 'secret') })
  await run(main, { mesh: 'grants', profile: 'lan' })
} finally {
  await Promise.all(stops.map((stop) => stop()))
  await rm(folder, { recursive: true })
}

async function main(): Promise<void> {
  await issueGrant({ to: currentActor().id, can: 'call *', at: 'required' })
  const [granted, open] = await Promise.all([start('required'), start('open')])
  await serve(async (command) => {
    if (command.type !== 'calls') throw new Error('this pair measures only calls')
    return await compare(granted, open, command.inFlight, command.windowMs)
  }, died.promise)
}

async function machine(name: string): Promise<NodeJS.ProcessEnv> {
  const path = join(folder, name)
  await mkdir(path, { recursive: true, mode: 0o700 })
  return { XDG_RUNTIME_DIR: path, XDG_STATE_HOME: path }
}

async function start(name: string): Promise<Portal> {
  const env = { ...process.env, ...(await machine(name)), GREENROOM_JOIN: currentActor().addresses.join() }
  const root = fork(new URL('callee.ts', import.meta.url), [name], { env })
  const exit = once(root, 'exit').then(() => died.reject(new Error('a root has ended')))
  stops.push(async () => {
    if (root.connected) root.disconnect()
    await exit
  })
  return await Promise.race([waitForActor(name), died.promise])
}

async function compare(granted: Portal, open: Portal, inFlight: number, windowMs: number): Promise<Reading> {
  const rates = new Map<Portal, number[]>([
    [granted, []],
    [open, []],
  ])
  for (let turn = 0; turn < TURNS; turn++)
    for (const portal of turn % 2 === 0 ? [granted, open] : [open, granted])
      rates
        .get(portal)!
        .push((await ratePerSecond(inFlight, (2 * windowMs) / TURNS, () => portal.run(echo, ARGUMENT))).rate)
  const ours = rates.get(granted)!
  return { rate: median(ours), times: median(ours.map((rate, turn) => rate / rates.get(open)![turn]!)) }
}
