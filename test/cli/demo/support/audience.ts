import type { ActorRow, Update } from '../../../../cli/kit/routes/messages.ts'
import { DASHBOARD_ADDRESS } from '../../../support/lines.ts'
import type { Program } from '../../../support/program.ts'
import { addressIn } from '../../dashboard/support/client.ts'
import { type Stage, STEP_MS } from './stage.ts'

/** What a demo's page is told, read on the laptop without a browser. */
export class Audience {
  readonly #feed: Program
  readonly #actors = new Map<string, ActorRow>()
  #arbiter: Update['arbiter']
  #linesRead = 0

  static async of(stage: Stage, demo: Program): Promise<Audience> {
    const address = addressIn(await demo.waitForLine(DASHBOARD_ADDRESS, STEP_MS))
    return new Audience(await stage.start('laptop', [address], stage.fixture('live-updates')))
  }

  private constructor(feed: Program) {
    this.#feed = feed
  }

  arbiter(): Update['arbiter'] {
    this.#catchUp()
    return this.#arbiter
  }

  /** The actors whose names begin like this, each with the name of its root. */
  actors(name: string): (ActorRow & { readonly host: string | undefined })[] {
    this.#catchUp()
    const rows = this.#actors.values().filter((row) => row.name.startsWith(name))
    return rows.map((row) => ({ ...row, host: this.#actors.get(row.root)?.name })).toArray()
  }

  #catchUp(): void {
    for (const line of this.#feed.stdout.slice(this.#linesRead)) this.#apply(JSON.parse(line) as Update)
    this.#linesRead = this.#feed.stdout.length
  }

  #apply({ arbiter, actors }: Update): void {
    if (arbiter !== undefined) this.#arbiter = arbiter
    if (actors === undefined) return
    if (actors.reset) this.#actors.clear()
    for (const row of actors.set) this.#actors.set(row.id, row)
    for (const id of actors.remove) this.#actors.delete(id)
  }
}
