import { cancelScope } from '../../index.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { Size } from '../kit/views/grid.ts'
import { press } from './press.ts'
import { drawScreen, type Screen } from './screen.ts'
import { type ScreenSource, Terminal, type TerminalOptions } from './terminal.ts'
import { START, type ViewState } from './view-state.ts'
import { MeshWatcher } from './mesh-watcher.ts'
import type { ScreenData } from './screen-data.ts'

/** Minimum milliseconds between repaints caused by mesh updates, so that a slow link keeps up. */
const REPAINT_MS = 250

/** Runs the dashboard until the user quits, and always restores the terminal. A cancel point. */
export async function runScreen(meshView: MeshView, intervalMs: number, options: TerminalOptions): Promise<void> {
  await cancelScope(async (scope) => {
    const dashboard = new Dashboard(meshView, intervalMs, options, () => scope.cancel('the screen was left'))
    try {
      await dashboard.watching.run()
    } finally {
      dashboard.close()
    }
  })
}

/** Holds the view state, handles keys and schedules repaints. */
class Dashboard implements ScreenSource {
  readonly watching: MeshWatcher
  readonly #quit: () => void
  readonly #terminal: Terminal
  #view: ViewState = START
  #screen: Screen | undefined
  #size: Size | undefined
  /** The frozen data while paused. */
  #frozen: ScreenData | undefined
  /** The frozen log while scrolled back, so that new lines do not move it. */
  #heldLog: ScreenData['log'] | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(meshView: MeshView, intervalMs: number, options: TerminalOptions, quit: () => void) {
    this.#quit = quit
    this.watching = new MeshWatcher(meshView, START, intervalMs, () => this.#scheduleRepaint())
    this.#terminal = new Terminal(this, options)
  }

  lines(size: Size): Screen['lines'] {
    this.#size = size
    const seen = this.watching.seen(Date.now())
    this.#frozen = this.#view.paused ? (this.#frozen ?? { ...seen, model: seen.model.copy() }) : undefined
    this.#heldLog = (this.#view.log?.back ?? 0) > 0 ? (this.#heldLog ?? [...seen.log]) : undefined
    const { model, now } = this.#frozen ?? seen
    this.#screen = drawScreen({ ...seen, model, now, log: this.#heldLog ?? seen.log }, this.#view, size)
    this.watching.show(this.#screen.page.shown)
    return this.#screen.lines
  }

  press(key: string): void {
    if (this.#screen === undefined) return
    const { view, act } = press(this.#view, key, this.#screen.page)
    this.#view = view
    this.watching.take(view)
    if (act !== undefined) void this.watching.act(act)
    if (view.quitting) this.#quit()
    // Recompute the page now, because the next key may arrive before the next frame.
    if (this.#size !== undefined) this.lines(this.#size)
    this.#terminal.repaint()
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#terminal.close()
  }

  #scheduleRepaint(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#terminal.repaint()
    }, REPAINT_MS)
  }
}
