// Without /proc, a replica looks for another's pid only with proof that both are on one machine. All here have one name.
import { cpSync, mkdirSync, utimesSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Beat } from '../../durable/routing/heartbeat.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { macosVariables } from '../support/macos.ts'
import { type Program, startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { newFile, opened } from './store/support.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const REPLICA = new URL('fixtures/charging-mac.ts', import.meta.url)

async function startOn(machine: string, store: string): Promise<Program> {
  const folder = join(runtime.path, machine)
  mkdirSync(folder, { recursive: true })
  return await startProgram(REPLICA, { args: [store], env: { ...macosVariables(), XDG_RUNTIME_DIR: folder } })
}

/** Kills a replica in the middle of a step, and returns the store that it leaves. */
async function crashOn(machine: string): Promise<string> {
  const store = `sqlite:${newFile()}`
  await using replica = await startOn(machine, store)
  replica.type('order')
  await replica.waitForLine('began order', 20_000)
  return store
}

/** The proof in a machine's heartbeats. Every release looks for the pid only if this equals its own. */
async function proofOf(machine: string): Promise<string> {
  await using store = await opened(await crashOn(machine))
  const [row] = await store.list('greenroom/heartbeat/')
  return (decode(row!.state) as Beat).process.scope
}

test('a Mac takes over from its own killed replica without waiting for silence', async () => {
  const store = await crashOn('ann')
  const crashedAt = performance.now()
  await using next = await startOn('ann', store)
  await next.waitForLine('began order', 40_000)
  expect(performance.now() - crashedAt).toBeLessThan(30_000)
})

test('no other Mac has the same proof: not by its name, a copied folder or a cloned disk', async () => {
  const original = await proofOf('ann')
  cpSync(join(runtime.path, 'ann'), join(runtime.path, 'copy'), { recursive: true, preserveTimestamps: true })
  const others = [await proofOf('bob'), await proofOf('copy')]
  // A clone boots after its disk was written.
  utimesSync(join(runtime.path, 'ann', `greenroom-${process.getuid?.()}`, '.boot-id'), 0, 0)
  const clone = await proofOf('ann')
  expect(new Set([original, ...others, clone, hostname()]).size).toBe(5)
})
