import { type ChildProcess, fork } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { monotonic, type RootMessage, type RootTask } from './messages.ts'

const file = fileURLToPath(new URL('./mesh-root.ts', import.meta.url))

/** The driver's handle on one root of the measured mesh. */
export class MeshMember {
  id = ''
  readonly name: string
  /** When the root saw each live actor come up, by peer id. */
  readonly up = new Map<string, number>()
  /** When the root saw each actor go down. */
  readonly down = new Map<string, number>()
  arbiter: { readonly id: string; readonly at: number } = { id: '', at: 0 }
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>
  readonly #events = new EventEmitter<{ started: [message: RootMessage & { readonly type: 'started' }]; ready: [] }>()

  private constructor(name: string, child: ChildProcess) {
    this.name = name
    this.#child = child
    this.#exited = once(child, 'exit')
    child.on('message', (message: RootMessage) => this.#onMessage(message))
  }

  static async start(name: string, runtimeDir: string): Promise<MeshMember> {
    const child = fork(file, [name], {
      execArgv: [],
      env: { ...process.env, XDG_RUNTIME_DIR: runtimeDir, XDG_STATE_HOME: runtimeDir },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    const member = new MeshMember(name, child)
    await Promise.race([once(member.#events, 'ready'), member.#exited])
    if (member.id === '') throw new Error(`${name} ended before it was ready`)
    return member
  }

  async startActor(name: string): Promise<RootMessage & { readonly type: 'started' }> {
    const started = once(this.#events, 'started') as Promise<[RootMessage & { readonly type: 'started' }]>
    this.#child.send({ start: name } satisfies RootTask)
    const [message] = await started
    return message
  }

  /** Sends a signal and returns the time just before it. */
  signal(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): number {
    const at = monotonic()
    this.#child.kill(signal)
    return at
  }

  /** Stops the root gracefully if it still runs, and waits for its exit. */
  async end(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect()
    await this.#exited
  }

  #onMessage(message: RootMessage): void {
    switch (message.type) {
      case 'ready':
        this.id = message.id
        this.#events.emit('ready')
        return
      case 'started':
        this.#events.emit('started', message)
        return
      case 'up':
        this.up.set(message.id, message.at)
        this.down.delete(message.id)
        return
      case 'down':
        this.down.set(message.id, message.at)
        this.up.delete(message.id)
        return
      case 'arbiter':
        this.arbiter = message
    }
  }
}
