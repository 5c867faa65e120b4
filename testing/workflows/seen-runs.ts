// Keeps a copy of each run of one play, and gives it a name that is the same in every play, even if its key is random.
import { treePrefix } from '../../durable/kind/run-names.ts'
import { hasEnded } from '../../durable/kind/run-state.ts'
import { pathOf } from '../../durable/store/format.ts'
import { pageName } from '../../durable/store/timer-names.ts'
import type { LoadTimer } from '../../durable/workflow/format/journal.ts'
import type { LocalCalls, RunRef } from '../../durable/workflow/format/local-calls.ts'
import type { StartOperation } from '../../durable/workflow/format/operation-types.ts'
import type { Run } from '../../durable/workflow/format/run.ts'

/** One round of a run. It outlasts a restart and the run's `keepMs`. */
export interface SeenRun {
  /** Such as `order > ship[2]`, for the second `ship` that the first `order` has started. */
  readonly name: string
  readonly ref: RunRef
  readonly round: number
  /** By name. */
  readonly pages: Map<string, ReturnType<LoadTimer>>
  run: Run
  calls: LocalCalls
}

export class SeenRuns {
  readonly rounds: SeenRun[] = []
  /** By path, the last round. */
  readonly latest = new Map<string, SeenRun>()
  /** The paths of the runs with the status `running`. */
  readonly running = new Set<string>()
  /** By path. */
  readonly #names = new Map<string, string>()
  readonly #namesakes = new Map<string, number>()

  onCommit(ref: RunRef, run: Run, calls: LocalCalls): void {
    if (run.status === 'running') this.running.add(ref.path)
    else this.running.delete(ref.path)
    if (run.status === 'new') return
    const last = this.latest.get(ref.path)
    const seen = last?.run.id === run.id ? last : this.#addRound(ref, run, calls)
    // A retry rewrites the pages of an ended run.
    const firstNewPage = seen === last && !hasEnded(last.run) ? last.run.pages : (run.round?.firstPage ?? 0)
    seen.run = run
    seen.calls = calls
    for (let page = firstNewPage; page < run.pages; page++) copyPage(seen, page)
  }

  /** Names a child by the order of its parent's code. The order of the children's commits can vary. */
  recordStart({ kind, key, path }: RunRef, { workflow, id }: StartOperation): void {
    this.#nameOf(pathOf(workflow, treePrefix(kind.name, key) + id), `${this.#names.get(path)} > ${workflow}`)
  }

  topOf(seen: SeenRun): SeenRun {
    const { parent } = seen.run
    return parent === undefined ? seen : this.topOf(this.latest.get(pathOf(parent.workflow, parent.key))!)
  }

  #addRound(ref: RunRef, run: Run, calls: LocalCalls): SeenRun {
    const round = (this.latest.get(ref.path)?.round ?? 0) + 1
    const name = this.#nameOf(ref.path, ref.kind.name) + (round > 1 ? `, round ${round}` : '')
    const seen: SeenRun = { name, ref, round, pages: new Map(), run, calls }
    for (const page of run.round?.signalPages ?? []) copyPage(seen, page)
    this.rounds.push(seen)
    this.latest.set(ref.path, seen)
    return seen
  }

  #nameOf(path: string, stem: string): string {
    return this.#names.getOrInsertComputed(path, () => {
      const number = (this.#namesakes.get(stem) ?? 0) + 1
      this.#namesakes.set(stem, number)
      return number > 1 ? `${stem}[${number}]` : stem
    })
  }
}

function copyPage({ ref, calls, pages }: SeenRun, index: number): void {
  const name = pageName(index)
  const page = calls.loadTimer({ path: ref.path, name })
  // Whoever reads the page gets the error. Nobody reads it if the mesh is closing.
  page.catch(() => {})
  pages.set(name, page)
}
