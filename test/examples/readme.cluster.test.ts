// Alone: the README's program has the profile `loopback`, in which a busy neighbour gets a living root suspected.
import { expect, test } from 'vitest'
import { commandsOf, readPage } from '../package/support/reader.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { isAlive, watchProcesses } from '../support/process-watcher.ts'
import { type Program, startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { LIMIT, root } from './support/play.ts'

/** The lines that the README shows in carol's terminal. */
const SHOWN = commandsOf(readPage('README.md'))[0]!.shown.trim().split('\n')
const NEW_ARBITER = /^the arbiter is (bob|carol)$/

useRuntimeDir()
expectNothingLeft()

async function startExample(file: string, ...args: string[]): Promise<Program> {
  return await startProgram(`examples/readme/${file}`, { cwd: root, args })
}

async function startPeer(name: string): Promise<Program> {
  const peer = await startExample('peer.ts', name)
  await peer.waitForLine('the arbiter is alice', LIMIT)
  return peer
}

async function waitForGreetings(peer: Program, ...others: string[]): Promise<void> {
  for (const other of others) await peer.waitForLine(`this is ${other}-child`, LIMIT)
}

async function stop(peer: Program): Promise<void> {
  peer.kill('SIGINT')
  await peer.waitForExit(LIMIT)
}

test("three copies of the README's program greet each other, and elect a new arbiter after a kill", async () => {
  const processes = watchProcesses()
  await using alice = await startPeer('alice')
  await using bob = await startPeer('bob')
  await using carol = await startPeer('carol')
  await waitForGreetings(alice, 'bob', 'carol')
  await waitForGreetings(bob, 'alice', 'carol')
  await waitForGreetings(carol, 'alice', 'bob')
  const child = processes.list().find(({ command }) => command.includes('alice-child'))!

  alice.kill('SIGKILL')
  const elected = await carol.waitForLine(NEW_ARBITER, LIMIT)
  expect(await bob.waitForLine(NEW_ARBITER, LIMIT)).toBe(elected)
  for (const peer of [bob, carol]) {
    await peer.waitForLine('alice has gone', LIMIT)
    await peer.waitForLine('alice-child has gone', LIMIT)
  }
  await eventually("alice's child has ended", () => !isAlive(child.pid))
  // The program's two loops print side by side, and bob has only a short head start in the election.
  const expected = SHOWN.map((line) => line.replace(NEW_ARBITER, elected))
  expect(new Set(carol.stdout)).toEqual(new Set(expected))

  await using embedded = await startExample('embedded.ts')
  expect(await embedded.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
  expect(embedded.stdout).toEqual(['hello web, this is bob-child'])
  expect([...bob.stderr, ...carol.stderr, ...embedded.stderr]).toEqual(QUIET)

  await stop(bob)
  await stop(carol)
})
