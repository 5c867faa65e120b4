import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect } from 'vitest'
import { observeMesh } from '../../../index.ts'
import type { MemberSnapshot, MeshObserver } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { openTerminal, type Terminal } from './terminal.ts'
import { startTroupe, type Troupe } from './troupe.ts'

export const MESH = 'watched'

export const TREES = [
  ['theatre', 'frank', 'gretchen', 'hamlet'],
  ['opera', 'tenor', 'soprano', 'chorus', 'bass'],
  ['circus', 'clown', 'lion', 'juggler'],
]

export const EVERYBODY = TREES.flat()

/** Waits until a screen is as it should be, and gives it. */
export async function shows(
  terminal: Terminal,
  what: string,
  holds: RegExp | ((screen: string) => boolean),
  ms = 5_000,
): Promise<string> {
  return await eventually(
    what,
    () => {
      const screen = terminal.screen().join('\n')
      if (!(typeof holds === 'function' ? holds(screen) : holds.test(screen))) throw new Error(screen)
      return screen
    },
    ms,
  )
}

/** The row of an actor in the tree, or in the list. */
export function lineOf(screen: string, name: string): string {
  return screen.split('\n').find((line) => new RegExp(`^[> ] +(└ )?\\*?${name} `).test(line)) ?? ''
}

/** The terminal is as it was before the command took it. */
export async function expectGivenBack(terminal: Terminal, code: number): Promise<string> {
  const screen = await shows(terminal, 'the shell is back', (text) => text.includes(`it ended with ${code}`))
  await shows(terminal, 'what is typed is edited and echoed by lines', /^echo icanon$/m)
  expect(terminal.ask('#{cursor_flag} #{alternate_on}')).toBe('1 0')
  return screen
}

/** Three roots with ten actors, two of which are called all the time. */
interface WatchedMesh {
  readonly troupe: Troupe
  readonly observer: MeshObserver
  /** Rounds of calls so far. */
  readonly calls: number
  /** Opens `greenroom watch` on the mesh. */
  watch(this: void, columns: number, rows: number, env?: Readonly<Record<string, string>>): Terminal
  memberOf(this: void, name: string): Promise<MemberSnapshot>
}

/** Runs that mesh for all tests of the file or `describe` block. */
export function useWatchedMesh(): WatchedMesh {
  let troupe: Troupe
  let observer: MeshObserver
  let traffic: Promise<void>
  let isOver = false
  let calls = 0
  const memberOf = async (name: string): Promise<MemberSnapshot> =>
    (await observer.members()).find((one) => one.name === name)!
  beforeAll(async () => {
    troupe = await startTroupe(MESH, TREES)
    observer = await observeMesh({ mesh: MESH })
    const [tenor, lion] = [observer.portal(await memberOf('tenor')), observer.portal(await memberOf('lion'))]
    traffic = (async () => {
      for (; !isOver; calls++) {
        await Promise.allSettled([tenor.invoke('troupe#hi', []), lion.invoke('troupe#fail', ['no'])])
        await delay(10 + (calls % 50))
      }
    })()
  })
  afterAll(async () => {
    isOver = true
    await traffic
    await observer.leave()
    await troupe[Symbol.asyncDispose]()
  })
  return {
    get troupe() {
      return troupe
    },
    get observer() {
      return observer
    },
    get calls() {
      return calls
    },
    watch: (columns, rows, env = {}) =>
      openTerminal(troupe.path, columns, rows, ['watch', '--mesh', MESH, '--interval', '250ms'], env),
    memberOf,
  }
}
