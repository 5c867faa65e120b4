import { openSync } from 'node:fs'
import { ReadStream, WriteStream } from 'node:tty'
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
  #hasQuit = false

  constructor() {
    // A worker's standard streams pass through the main thread.
    const terminal = { input: new ReadStream(openSync(INPUT, 'r+')), output: new WriteStream(openSync(OUTPUT, 'r+')) }
    for (const stream of [terminal.input, terminal.output]) stream.on('error', () => this.#quit(false))
    this.#prompt = new Prompt(terminal, this.#queue, {
      secondInterrupt: 'ends the program',
      onQuit: (isInterrupt) => this.#quit(isInterrupt),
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

  #quit(isInterrupt: boolean): void {
    this.#hasQuit = true
    this.close()
    if (isInterrupt) process.kill(process.pid, 'SIGINT')
    for (const agent of this.#agents) void agent[Symbol.asyncDispose]()
  }
}
