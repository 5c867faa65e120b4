import { observeMesh } from '../../../../index.ts'
import { type MeshObserver, readVitals } from '../../../../observe.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { stopRoots } from './failover.ts'

type Name = 'parent' | 'child' | 'grandchild'

export interface FreezableTree extends AsyncDisposable {
  readonly root: Program
  readonly observer: MeshObserver
  signal(name: Name, signal: 'SIGSTOP' | 'SIGCONT'): void
}

/** Starts three generations of processes. Their profile is slow to declare a frozen one dead. */
export async function startTree(): Promise<FreezableTree> {
  const root = await startProgram(new URL('../../../nursery/fixtures/parent-root.ts', import.meta.url), {
    args: ['wan'],
  })
  await root.waitForLine('parent is ready', 20_000)
  const observer = await observeMesh({ mesh: 'studio' })
  const pids = new Map<string, number>()
  for (const member of await observer.members()) pids.set(member.name, (await readVitals(observer.portal(member))).pid)
  const signal = (name: string, which: string): void => void process.kill(pids.get(name)!, which)
  return {
    root,
    observer,
    signal,
    [Symbol.asyncDispose]: async () => {
      // The root goes last, because it may then carry out a late request to stop the others.
      for (const name of ['grandchild', 'child', 'parent']) signal(name, 'SIGCONT')
      await observer.leave()
      await stopRoots(root)
      // A late kill leaves the root's entry, until somebody reads the list.
      await observeMesh({ mesh: 'studio' }).catch(() => {})
    },
  }
}
