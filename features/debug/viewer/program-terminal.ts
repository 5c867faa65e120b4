import { openSync } from 'node:fs'
import { ReadStream, WriteStream } from 'node:tty'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { AgentClient } from './agent-client.ts'
import { PromptQueue } from './prompt-queue.ts'
import { Prompt } from './prompt.ts'

const [INPUT, OUTPUT] =
  process.platform === 'win32' ? (['\\\\.\\CONIN$', '\\\\.\\CONOUT$'] as const) : (['/dev/tty', '/dev/tty'] as const)

/** The viewer of a program that runs with `debug: true`. It runs in the root's agent, because the root may be paused. */
export class ProgramTerminal {
  readonly #queue = new PromptQueue()
  readonly #agents = new Set<AgentClient>()
  readonly #prompt: Prompt
  /** Lasts while the prompt is open. */
  #prompting: CancelScope | undefined
  #hasQuit = false

  constructor() {
    // A worker's standard streams pass through the main thread.
    const terminal = { input: new ReadStream(openSync(INPUT, 'r+')), output: new WriteStream(openSync(OUTPUT, 'r+')) }
    for (const stream of [terminal.input, terminal.output]) stream.on('error', () => this.#quit(false))
    this.#prompt = new Prompt(terminal, this.#queue, {
      secondInterrupt: 'ends the program',
      onQuit: (isInterrupt) => this.#quit(isInterrupt),
      onOpenChange: (isOpen) => {
        this.#prompting?.cancel('the prompt has closed')
        this.#prompting = isOpen ? new CancelScope() : undefined
        for (const agent of this.#agents) this.#redrawAfterWrites(agent)
      },
    })
  }

  /** Resolves once the agent's actor stops at errors and breakpoints. */
  async attach(portal: Portal): Promise<void> {
    await new Promise<void>((resolve, reject) => void this.#follow(portal, resolve).then(resolve, reject))
  }

  close(): void {
    this.#prompt.close()
  }

  async #follow(portal: Portal, onAttached: () => void): Promise<void> {
    const agent = new AgentClient(portal)
    this.#agents.add(agent)
    try {
      if (this.#hasQuit) return
      this.#redrawAfterWrites(agent)
      for await (const stops of agent.stream('watch')) {
        onAttached()
        this.#queue.update(
          agent,
          stops.filter(({ kind }) => kind !== 'running'),
        )
      }
    } finally {
      this.#agents.delete(agent)
      this.#queue.update(agent, [])
      await agent[Symbol.asyncDispose]()
    }
  }

  #redrawAfterWrites(agent: AgentClient): void {
    const follow = async (): Promise<void> => {
      for await (const _ of agent.stream('writes')) this.#prompt.redraw()
    }
    // The stream fails when the prompt closes or the actor ends.
    this.#prompting?.run(follow).catch(() => {})
  }

  #quit(isInterrupt: boolean): void {
    this.#hasQuit = true
    this.close()
    if (isInterrupt) process.kill(process.pid, 'SIGINT')
    for (const agent of this.#agents) void agent[Symbol.asyncDispose]()
  }
}
