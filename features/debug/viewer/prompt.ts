import type { CompleterResult } from 'node:readline'
import { visible } from '../../../node/actor/safe-text.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { EVALUATE_MS } from '../limits.ts'
import type { Evaluated, Step, Verdict } from '../protocol.ts'
import { COMMAND_NAMES, HELP, parseCommand } from './commands.ts'
import { LineEditor, type Terminal } from './line-editor.ts'
import type { PromptQueue, QueuedStop } from './prompt-queue.ts'
import { Renderer } from './render.ts'

/** Source lines on each side of the current one. */
const RADIUS = { stop: 2, list: 12 }
const CLEAR_SCREEN = '\u001b[H\u001b[2J'
const TYPED_PATH = /(?<![.\p{ID_Continue}$])((?:[\p{ID_Continue}$]+\??\.)*)([\p{ID_Continue}$]*)$/u

interface PromptOptions {
  /** What a second Ctrl-C does, such as `ends the program`. */
  readonly secondInterrupt: string
  onQuit(isInterrupt: boolean): void
  onOpenChange?(isOpen: boolean): void
}

/** The debugger's prompt. It does one thing at a time, so the output of different stops never mixes. */
export class Prompt {
  readonly #terminal: Terminal
  readonly #queue: PromptQueue
  readonly #options: PromptOptions
  readonly #editor: LineEditor
  readonly #render: Renderer
  #typed: string[] = []
  #shown: QueuedStop | undefined
  #shownCancel: string | undefined
  #frame = 0
  #lastStep: Step | undefined
  /** Set during a command. Stops waiting for the agent. */
  #abandon: ((error: Error) => void) | undefined
  #isBusy = false
  #isSticky = false
  #isClosed = false
  #wasInterrupted = false

  constructor(terminal: Terminal, queue: PromptQueue, options: PromptOptions) {
    this.#terminal = terminal
    this.#queue = queue
    this.#options = options
    this.#render = new Renderer(terminal.output.hasColors())
    this.#editor = new LineEditor(terminal, {
      onLine: (line) => {
        this.#wasInterrupted = false
        this.#typed.push(line.trim())
        void this.#work()
      },
      onInterrupt: () => this.#interrupt(),
      onOpenChange: (isOpen) => options.onOpenChange?.(isOpen),
      onEnd: () => this.#quit(false),
      complete: async (line) => await this.#complete(line),
    })
    queue.onChange = () => {
      const next = queue.current
      // The running command waits for an actor that has now paused.
      if (
        next !== this.#shown &&
        next?.agent === this.#shown?.agent &&
        next?.stop.kind === 'pause' &&
        this.#shown?.isDone === false
      )
        this.#abandon?.(new Error(''))
      void this.#work()
    }
  }

  redraw(): void {
    this.#editor.redraw()
  }

  close(): void {
    this.#isClosed = true
    this.#editor.close()
  }

  /** Shows the current stop and runs the typed lines, until there is nothing to do. */
  async #work(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    while (!this.#isClosed) {
      const queued = this.#queue.current
      try {
        if (queued !== this.#shown) await this.#switchTo(queued)
        else if (queued !== undefined && this.#typed.length > 0) await this.#run(queued, this.#typed.shift()!)
        else break
      } catch (error) {
        const { message } = error as Error
        if (message !== '' && !this.#isClosed) this.#printResult({ error: message })
      }
    }
    this.#isBusy = false
    if (!this.#isClosed) this.#ask()
  }

  #ask(): void {
    if (this.#shown === undefined) {
      if (this.#queue.isStepping) return
      this.#typed = []
      this.#lastStep = undefined
      return this.#editor.close()
    }
    const { actor, cancel } = this.#shown.stop
    if (cancel !== undefined && cancel !== this.#shownCancel)
      this.#editor.print([
        this.#render.paint('yellow', ` cancelled ${visible(cancel)}; this takes effect when you continue`),
      ])
    this.#shownCancel = cancel
    this.#editor.ask(`${visible(actor.name)}> `)
  }

  async #switchTo(queued: QueuedStop | undefined): Promise<void> {
    const before = this.#shown
    if (before !== undefined && !before.isDone) {
      // Text that was meant for one stop must not run in another.
      this.#typed = []
      this.#editor.clear()
      if (before.stop.kind !== 'running' && !this.#queue.waiting.includes(before))
        this.#editor.print([` ${visible(before.stop.actor.name)} has ended, or another debugger has taken over`])
    }
    this.#shown = queued
    this.#shownCancel = undefined
    this.#frame = 0
    if (queued === undefined) return
    if (queued.stop.kind !== 'pause') this.#lastStep = undefined
    this.#editor.open()
    await this.#draw(queued, this.#lastStep !== undefined)
  }

  /** @param isBrief leaves out the lines that a step or a change of frame does not affect */
  async #draw({ agent, stop }: QueuedStop, isBrief: boolean): Promise<void> {
    const render = this.#render
    const frame = stop.frames[this.#frame]
    const stack = render.stack(stop, this.#frame)
    const footer = render.footer(stop)
    const spareRows = this.#terminal.output.rows - stack.length - footer.length - (frame?.locals?.length ?? 0) - 8
    const radius = Math.max(RADIUS.stop, this.#isSticky ? Math.floor(spareRows / 2) : 0)
    const view = await this.#wait(agent.call('view', stop.id, this.#frame, radius))
    const body = [...render.source(view, frame?.line), ...render.locals(view)]
    if (isBrief && !this.#isSticky) return this.#editor.print([...stack.slice(this.#frame, this.#frame + 1), ...body])
    const header = render.header(stop, this.#queue.waiting.length)
    this.#editor.print([`${this.#isSticky ? CLEAR_SCREEN : ''}${header}`, ...body, ...stack, ...footer])
  }

  async #run(queued: QueuedStop, typed: string): Promise<void> {
    const { agent, stop } = queued
    // An empty line repeats a step.
    const line = typed || this.#lastStep
    if (line === undefined) return
    const { name, code } = parseCommand(line, stop.kind)
    this.#lastStep = undefined
    switch (name) {
      case 'print':
        return this.#printResult(await this.#wait(agent.call('evaluate', stop.id, this.#frame, code)))
      case 'answer': {
        const result = await this.#wait(agent.call('answer', stop.id, this.#frame, code))
        if ('error' in result) this.#printResult(result)
        else queued.isDone = true
        return
      }
      case 'continue':
      case 'throw':
      case 'retry':
        return await this.#resume(queued, name === 'retry' ? name : 'continue')
      case 'step':
      case 'next':
      case 'out':
        this.#lastStep = name
        this.#queue.expectStep(agent)
        return await this.#resume(queued, name)
      case 'pause':
        return await this.#wait(agent.call('pause'))
      case 'up':
      case 'down': {
        const frame = this.#frame + (name === 'up' ? 1 : -1)
        if (stop.frames[frame] === undefined) throw new Error(`${stop.actor.name} has no frame further ${name}`)
        this.#frame = frame
        return await this.#draw(queued, true)
      }
      case 'where':
        return this.#editor.print(this.#render.stack(stop, this.#frame))
      case 'list':
      case 'locals': {
        const view = await this.#wait(agent.call('view', stop.id, this.#frame, RADIUS.list))
        return this.#editor.print(
          name === 'list' ? this.#render.source(view, stop.frames[this.#frame]?.line) : this.#render.locals(view),
        )
      }
      case 'sticky':
        this.#isSticky = !this.#isSticky
        return await this.#draw(queued, true)
      case 'skip':
        if (this.#queue.waiting.length < 2) throw new Error('no other stop is waiting')
        return this.#queue.postpone(queued)
      case 'help':
        return this.#editor.print(HELP)
      case 'quit':
        this.#quit(false)
    }
  }

  async #resume(queued: QueuedStop, how: Verdict | Step): Promise<void> {
    if (queued.stop.kind === 'running') throw new Error("the actor is running; 'quit' leaves")
    queued.isDone = true
    // The actor may exit before its agent replies.
    await this.#wait(queued.agent.call('resume', queued.stop.id, how).catch(() => {}))
  }

  async #wait<T>(reply: Promise<T>): Promise<T> {
    const abandoned = Promise.withResolvers<never>()
    this.#abandon = abandoned.reject
    try {
      return await Promise.race([reply, abandoned.promise])
    } finally {
      this.#abandon = undefined
    }
  }

  #printResult(result: Evaluated): void {
    const lines = String('error' in result ? result.error : result.value)
      .split('\n')
      .map(visible)
    this.#editor.print('error' in result ? lines.map((line) => this.#render.paint('red', line)) : lines)
  }

  async #complete(line: string): Promise<CompleterResult> {
    const [typed, head = '', start = ''] = TYPED_PATH.exec(line) ?? []
    if (this.#shown === undefined || typed === undefined) return [[], line]
    const { agent, stop } = this.#shown
    const path = head.split(/\??\./).slice(0, -1)
    const names = await waitAtMost(
      EVALUATE_MS,
      agent.call('complete', stop.id, this.#frame, path).catch(() => []),
    )
    const all = new Set([...(line === start ? COMMAND_NAMES : []), ...(names ?? []).map(visible)])
    return [[...all].filter((name) => name.startsWith(start)).sort(), start]
  }

  #interrupt(): void {
    if (this.#abandon !== undefined) return this.#abandon(new Error('interrupted; the code may still be running'))
    if (this.#wasInterrupted) return this.#quit(true)
    this.#wasInterrupted = true
    this.#editor.clear()
    this.#editor.print([` Ctrl-C again ${this.#options.secondInterrupt}`])
    this.#ask()
  }

  #quit(isInterrupt: boolean): void {
    if (this.#isClosed) return
    this.close()
    this.#options.onQuit(isInterrupt)
  }
}
