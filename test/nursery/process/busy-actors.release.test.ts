import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { groupMembers, moveOnAfter, openNursery, type Portal, run } from '../../../index.ts'
import { MAX_OPENS_AT_ONCE } from '../../../node/network/libp2p-internals/open-guard.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import {
  block,
  blockWhileBooting,
  blockWhileCalling,
  blockWhileOwning,
  busy,
  callByName,
  cancelByName,
  count,
  lookUp,
  measure,
} from '../fixtures/busy.ts'

const directory = useRuntimeDir()
expectNothingLeft()

/** Longer than every timeout of dials, streams and frames. */
const BLOCK_MS = 14_000
/** A root that starts a dozen processes on a loaded machine can stall past the 2 s that the loopback profile allows. */
const PROFILE = 'lan'
const options = { mesh: 'placement', name: 'main', modules: [busy] }

type Start = (name: string) => Promise<Portal>

async function withActors(body: (start: Start) => Promise<void>): Promise<void> {
  await run(
    async () =>
      await openNursery(async (nursery) => {
        await body(async (name) => await nursery.startActor(name, { modules: [busy] }))
        nursery.cancel()
      }),
    { ...options, profile: PROFILE },
  )
}

async function startBlocked(start: Start, name: string): Promise<{ portal: Portal; result: Promise<string> }> {
  const portal = await start(name)
  const marker = join(directory.path, name)
  const result = portal.run(block, BLOCK_MS, marker)
  await eventually(`${name} blocks`, () => existsSync(marker))
  return { portal, result }
}

/** They mostly wait, so one test runs them side by side. */
const scenarios: Record<string, (start: Start) => Promise<void>> = {
  'a sibling finds a blocked child at once, and its first call waits': async (start) => {
    const visitor = await start('visitor')
    const { result } = await startBlocked(start, 'solver')
    expect(await Promise.race([visitor.run(lookUp, 'solver'), result])).toBe('solver')
    expect(await Promise.all([visitor.run(callByName, 'solver'), result])).toEqual([4, 'done'])
  },
  'a sibling that never connected can still end a blocked child': async (start) => {
    const [sibling, stuck] = [await start('sibling'), await start('stuck')]
    const marker = join(directory.path, 'stuck')
    const outcome = stuck.run(block, 600_000, marker).catch((error: unknown) => error)
    await eventually('it blocks', () => existsSync(marker))
    await expect(sibling.run(cancelByName, 'stuck')).rejects.toThrow('did not acknowledge its cancel')
    expect(await outcome).toMatchObject({ code: 'ACTOR_DIED' })
  },
  'the command calls a blocked child': async (start) => {
    const { result } = await startBlocked(start, 'asked')
    const args = ['call', '--mesh', 'placement', 'asked', 'busy#measure', '"four"']
    const command = await startProgram(new URL('../../../cli/index.ts', import.meta.url), { args })
    await result
    await command.waitForExit()
    expect([...command.stderr, ...command.stdout], `it printed: ${command.stderr.join()}`).toEqual(['4'])
  },
  'streams wait for a blocked child, however many were given up before': async (start) => {
    const { portal, result } = await startBlocked(start, 'streamer')
    const read = async (): Promise<number[]> => await Array.fromAsync(portal.run(count, 2))
    for (let given = 0; given <= MAX_OPENS_AT_ONCE; given += 60)
      await Promise.all(Array.from({ length: 60 }, async () => await moveOnAfter(200, read)))
    expect(await Promise.all([read(), result])).toEqual([[1, 2], 'done'])
  },
  'a long queue of large jobs is worked off': async (start) => {
    const worker = await start('worker')
    const jobs = Array.from({ length: 200 }, async () => await worker.run(measure, new Uint8Array(200_000), 80))
    expect(new Set(await Promise.all(jobs))).toEqual(new Set([200_000]))
  },
  'a handshake completes between long jobs': async (start) => {
    const [grinder, newcomer] = [await start('grinder'), await start('newcomer')]
    const jobs = async (): Promise<void> => {
      for (let i = 0; i < 3; i++) await grinder.run(block, 6_000)
    }
    expect((await Promise.all([jobs(), newcomer.run(callByName, 'grinder')]))[1]).toBe(4)
  },
  'a caller blocks while its values are under way': async (start) => {
    await start('callee')
    expect(await (await start('caller')).run(blockWhileCalling, 'callee', BLOCK_MS)).toBe(3_000_000)
  },
  'a parent blocks for longer than the boot timeout': async (start) => {
    expect(await (await start('parent')).run(blockWhileBooting, BLOCK_MS, BLOCK_MS / 2)).toBe(4)
  },
  'an owner blocks and keeps its actor on another host': async (start) => {
    expect(await (await start('owner')).run(blockWhileOwning, 'alpha', BLOCK_MS)).toBe(4)
  },
}

test('no call fails because a child blocks its event loop', { timeout: deadline(120_000) }, async () => {
  const args = [JSON.stringify({ name: 'alpha', allowSpawn: true, profile: PROFILE })]
  const host = await startProgram(new URL('../fixtures/host-program.ts', import.meta.url), { args })
  await host.waitForLine(/^up/)
  const failures: string[] = []
  await withActors(async (start) => {
    await eventually('the host is known', () => groupMembers('greenroom:hosts').length === 1)
    await Promise.all(
      Object.entries(scenarios).map(async ([title, scenario]) => {
        await scenario(start).catch((error: unknown) => failures.push(`${title}: ${String(error)}`))
      }),
    )
  })
  host.kill('SIGTERM')
  await host.waitForExit()
  expect(failures).toEqual([])
})

test('Promise.all over 500,000 small calls completes', async () => {
  await withActors(async (start) => {
    const worker = await start('worker')
    const lengths = await Promise.all(Array.from({ length: 500_000 }, async () => await worker.run(measure, 'a')))
    expect(lengths.reduce((sum, length) => sum + length)).toBe(500_000)
  })
})

test('thousands of streams at once wait for a busy child', { timeout: deadline(240_000) }, async () => {
  await withActors(async (start) => {
    const portal = await start('streamer')
    const jobs = [portal.run(block, 2_500)]
    const lists = Array.from({ length: 3_000 }, async (_, i) => {
      if (i % 100 === 0) jobs.push(portal.run(block, 20))
      return await Array.fromAsync(portal.run(count, 1))
    })
    expect((await Promise.all(lists)).flat()).toHaveLength(3_000)
    await Promise.all(jobs)
    expect(Object.values(await portal.stats())).toContainEqual(expect.objectContaining({ peersDropped: 0 }))
  })
})
