// The faults of real processes and PostgreSQL. Each leaves the site healthy, so they can follow each other in any order.
import assert from 'node:assert/strict'
import { rm, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { findActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { PostgresPair } from '../../support/postgres-pair.ts'
import { within } from '../../support/within.ts'
import type { Replica, TreeSite } from './tree-site.ts'
import { PATIENCE_MS } from './trees.ts'

/** A silent replica keeps its runs for 30 s. These lie on either side of that. */
const SHORT_SILENCE_MS = 20_000
const LONG_SILENCE_MS = 50_000
/** The driver of a new step is checked once in this time. */
const DRIVER_CHECK_MS = 11_000
/** Longer than the timeout of a call. */
const OUTAGE_MS = 40_000
const CLOCK_ERROR_MS = 3_600_000
/** The last message of PostgreSQL's answer, when no transaction is open. */
const READY_FOR_QUERY = 'Z\0\0\0\x05I'

export const FAULTS = {
  'a kill': (site, victim) => replace(site, victim, 'SIGKILL'),
  'a deploy': deploy,
  'a short freeze': (site, victim) => freeze(site, [victim], 2_500),
  'a long freeze': freezeUntilTakeover,
  'a crash of the store': crashStore,
  'a silent link to the store': (site, victim) => cutFromStore(site, victim, 'silence'),
  'a broken link to the store': (site, victim) => cutFromStore(site, victim, 'refuse'),
  'a split': split,
  'a start during a silence': startDuringSilence,
  'a failover': failOver,
  'a full disk': fillDisk,
  'a wrong clock': setClocks,
  'a jump of a clock': jumpClock,
} satisfies Record<string, (site: TreeSite, victim: Replica) => Promise<void>>

export type Fault = keyof typeof FAULTS

async function replace(site: TreeSite, victim: Replica, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
  await site.stop(victim, signal)
  await site.start()
}

async function deploy(site: TreeSite): Promise<void> {
  site.version++
  for (const replica of site.replicas) await replace(site, replica, 'SIGTERM')
}

async function freeze(site: TreeSite, victims: readonly Replica[], ms: number): Promise<void> {
  await suspend(site, victims, ms)
  site.mark('trusted', victims)
}

async function suspend(site: TreeSite, victims: readonly Replica[], ms: number): Promise<void> {
  const since = Date.now()
  for (const { program } of victims) program.type('freeze')
  for (const { name } of victims)
    await site.untilEvent(
      `${name} freezes`,
      ({ type, replica, at }) => type === 'suspect' && replica === name && at >= since,
    )
  await delay(ms)
  for (const { program } of victims) program.kill('SIGCONT')
  await site.trees.untilEnded(4)
}

async function freezeUntilTakeover(site: TreeSite, victim: Replica): Promise<void> {
  const held = await site.holdSteps()
  site.mark('unhealthy', [victim])
  const finishing = delay(SHORT_SILENCE_MS).then(() => held.finish())
  await Promise.all([suspend(site, [victim], LONG_SILENCE_MS), finishing])
  await eventually('its old steps are over', () => !hasStepFromBeforeFreeze(site, victim), PATIENCE_MS)
  site.mark('trusted', [victim])
  await recover(site, [victim])
}

function hasStepFromBeforeFreeze(site: TreeSite, { name }: Replica): boolean {
  const events = site.events().filter(({ replica }) => replica === name)
  const frozenAt = events.findLastIndex(({ type }) => type === 'suspect')
  const open = new Set<string>()
  for (const [index, event] of events.entries()) {
    if (event.type === 'begin' && index < frozenAt) open.add(event.id)
    if (event.type === 'end') open.delete(event.id)
  }
  return open.size > 0
}

async function crashStore(site: TreeSite): Promise<void> {
  site.mark('unhealthy', site.replicas)
  await site.postgres.crash()
  await site.postgres.start()
  await recover(site, site.replicas)
}

/** Cuts the link between two steps of one run, and within a step of another. It returns when others have ended both runs. */
async function cutFromStore(site: TreeSite, victim: Replica, how: 'silence' | 'refuse'): Promise<void> {
  const lasting = await site.holdSteps()
  const ending = await site.holdSteps()
  site.mark('unhealthy', [victim])
  const cut = async (): Promise<void> => {
    await within('the commit before the cut', victim.link.silenceAfter(ending.resultText, READY_FOR_QUERY), PATIENCE_MS)
    // A reset could overtake the commit's answer.
    await delay(1_000)
    victim.link[how]()
  }
  await Promise.all([cut(), ending.finish()])
  await lasting.finish()
  victim.link.resume()
  await recover(site, [victim])
}

/** Both sides keep the store, so every replica stays healthy. */
async function split(site: TreeSite, victim: Replica): Promise<void> {
  const early = await site.holdSteps()
  site.mark('split', [victim])
  victim.program.type('split')
  await delay(LONG_SILENCE_MS)
  // Each side now takes the other for dead. Either may check a run, so it takes many for the far side to check some.
  const late = await site.holdSteps(12, [])
  await delay(2 * DRIVER_CHECK_MS)
  assert.equal(await findActor(victim.name), undefined, 'the mesh has not split')
  victim.program.type('heal')
  await afterReturn(victim)
  site.mark('healed', [victim])
  await Promise.all([early.finish(), late.finish()])
}

async function startDuringSilence(site: TreeSite, victim: Replica): Promise<void> {
  const newcomer = await site.load()
  const held = await site.holdSteps()
  const joining = delay(SHORT_SILENCE_MS / 2).then(() => site.join(newcomer))
  await Promise.all([freeze(site, site.replicas, SHORT_SILENCE_MS), joining])
  await afterReturn(victim)
  await held.finish()
  await site.stop(victim, 'SIGTERM')
}

/** A replica that returns to the mesh refutes its death. Held steps must last through that too. */
async function afterReturn({ name }: Replica): Promise<void> {
  await eventually(`${name} is back`, () => findActor(name), PATIENCE_MS)
  await delay(DRIVER_CHECK_MS)
}

/** Replaces all replicas for a while with some whose clocks are ahead or behind. One with a right clock would get all work. */
async function setClocks(site: TreeSite, victim: Replica): Promise<void> {
  for (const replica of site.replicas) {
    const successor = await site.load()
    successor.program.type(`clock ${replica === victim ? CLOCK_ERROR_MS : -CLOCK_ERROR_MS}`)
    await site.join(successor)
    await site.stop(replica, 'SIGTERM')
  }
  await delay(DRIVER_CHECK_MS)
  for (const replica of site.replicas) await replace(site, replica, 'SIGTERM')
}

async function jumpClock(site: TreeSite, victim: Replica): Promise<void> {
  victim.program.type(`jump ${CLOCK_ERROR_MS}`)
  await delay(DRIVER_CHECK_MS)
  await replace(site, victim, 'SIGTERM')
}

async function failOver(site: TreeSite): Promise<void> {
  const pair = await PostgresPair.from(site.postgres)
  const begin = async (): Promise<void> => {
    await pair.primary[Symbol.asyncDispose]()
    site.moveStore(pair.standby)
  }
  await outage(site, begin, () => pair.promote())
}

/** The server must be on a small disk. */
async function fillDisk(site: TreeSite): Promise<void> {
  const { postgres } = site
  const filler = join(postgres.folder, 'filler')
  const fill = async (): Promise<void> => {
    const { blocks, bsize } = await statfs(postgres.folder)
    await assert.rejects(writeFile(filler, Buffer.alloc(blocks * bsize)), { code: 'ENOSPC' })
  }
  const free = async (): Promise<void> => {
    await rm(filler)
    // PostgreSQL ends if it has needed a new file for its log.
    await postgres.sql('select').catch(async () => {
      await postgres.crash()
      await postgres.start()
    })
  }
  await outage(site, fill, free)
}

/** Lets steps call an entity, and a caller ask for their results, while the store is out. */
async function outage(site: TreeSite, begin: () => Promise<void>, end: () => Promise<void>): Promise<void> {
  const held = await site.holdSteps()
  site.mark('unhealthy', site.replicas)
  await begin()
  await Promise.all([held.finish(), delay(OUTAGE_MS).then(end)])
  await recover(site, site.replicas)
}

async function recover(site: TreeSite, replicas: readonly Replica[]): Promise<void> {
  await Promise.all(replicas.map((replica) => untilAtWork(site, replica)))
  site.mark('healthy', replicas)
}

/** Waits until a replica has begun a new step and stored its outcome. */
async function untilAtWork(site: TreeSite, { name }: Replica): Promise<void> {
  const since = Date.now()
  const begin = await site.untilEvent(
    `${name} begins a step`,
    ({ type, replica, at }) => type === 'begin' && replica === name && at > since,
  )
  await site.untilEvent(
    `${name} finishes a step`,
    ({ type, replica, at }) => type === 'finished' && replica === name && at > begin.at,
  )
}
