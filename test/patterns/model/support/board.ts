// Files through which the test and its programs on both hosts coordinate, without using the link under test.
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `first` meets the event. `second` is made right after it. `blocker` keeps `first` queued. */
export type CallName = 'first' | 'second' | 'blocker'
export type Step = 'started' | 'has its argument' | 'answers' | 'ended' | `failed with ${string}`

export class Board {
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Written synchronously, so that a kill cannot lose it. */
  record(call: CallName, step: Step): void {
    appendFileSync(join(this.#directory, call), `${step}\n`)
  }

  /** The steps of all runs of a call's function. */
  steps(call: CallName): Step[] {
    const path = join(this.#directory, call)
    return existsSync(path) ? (readFileSync(path, 'utf8').split('\n').filter(Boolean) as Step[]) : []
  }

  raise(flag: 'go on' | `stray ${number}`): void {
    writeFileSync(join(this.#directory, flag), '')
  }

  isRaised(flag: 'go on' | `stray ${number}`): boolean {
    return existsSync(join(this.#directory, flag))
  }
}
