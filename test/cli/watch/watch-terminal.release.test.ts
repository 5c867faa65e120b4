import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { openTerminal } from '../support/terminal.ts'
import { expectGivenBack, lineOf, MESH, shows, useWatchedMesh } from '../support/watched.ts'

describe('greenroom watch on a mesh of three roots with ten actors', () => {
  const watched = useWatchedMesh()
  const { watch } = watched

  test('keeps up over a line of 2,400 bytes a second, while calls come and go', async () => {
    using slow = openTerminal(watched.troupe.path, 80, 24, ['watch', '--mesh', MESH])
    await shows(slow, 'the tree is there', (text) => lineOf(text, 'tenor') !== '')
    const file = join(watched.troupe.path, 'written')
    slow.record(file)
    const from = performance.now()
    await delay(5_000)
    const { size } = statSync(file)
    const rate = (1_000 * size) / (performance.now() - from)
    expect(rate).toBeGreaterThan(0)
    expect(rate).toBeLessThan(2_400)
  })

  test('handles keys that were pressed before it started', async () => {
    using terminal = watch(80, 24)
    terminal.press('2', 'Escape', 'Escape', '/', 'o', 'r', 'u', 's', 'Enter')
    await shows(
      terminal,
      'they count, and have left nothing',
      /^watched {2}3 roots.*\n1 mesh \[2 actors\].*\/orus[^]*chorus/,
    )
  })

  test('leaves no connection or stream in the roots after SIGKILL', async () => {
    const roots = (await watched.observer.members()).filter(({ parent }) => parent === null)
    const traces = async (): Promise<string[]> => {
      const all = await Promise.all(roots.map(async (root) => await readVitals(watched.observer.portal(root))))
      return all.flatMap(({ name, connections, streams }) => [
        ...connections.filter(({ peer }) => peer.name === '').map(({ peer }) => `${name} ${peer.id}`),
        ...streams.map(({ functionId, peer }) => `${name} ${functionId} ${peer.id}`),
      ])
    }
    const before = new Set(await traces())
    using another = watch(80, 24)
    await shows(another, 'it looks', /tenor +up/)
    const its = (await traces()).filter((one) => !before.has(one))
    expect(its.length).toBeGreaterThan(0)
    process.kill(another.pid(), 'SIGKILL')
    await shows(another, 'it is dead', /it ended with 137/)
    await eventually('nothing of it is left', async () => {
      const now = new Set(await traces())
      return its.every((one) => !now.has(one))
    })
    expect((await watched.observer.members()).map(({ name }) => name)).toEqual(
      expect.arrayContaining(['tenor', 'lion']),
    )
  })

  test('restores the terminal after an uncaught exception, and prints the error', async () => {
    const source = 'process.on("SIGUSR2", () => setImmediate(() => { throw new Error("a lamp fell down") }))'
    using terminal = watch(80, 24, { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(source)}` })
    await shows(terminal, 'it has the terminal', /tenor/)
    process.kill(terminal.pid(), 'SIGUSR2')
    const screen = await expectGivenBack(terminal, 1)
    expect(screen).toContain('a lamp fell down')
    expect(screen).not.toContain('HEALTH')
  })

  test.each([
    ['SIGTERM', 143],
    ['SIGHUP', 129],
    ['SIGINT', 130],
    ['SIGALRM', 142],
  ] as const)('restores the terminal after %s', async (signal, code) => {
    using terminal = watch(80, 24)
    await shows(terminal, 'it has the terminal', /tenor/)
    process.kill(terminal.pid(), signal)
    expect(await expectGivenBack(terminal, code)).not.toContain('tenor')
  })
})
