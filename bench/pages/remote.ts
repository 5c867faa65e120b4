// Calls over Node's IPC, which control the processes of a site without using the system under test.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'

type Functions = Record<string, (...args: never[]) => unknown>
type Reply = { readonly value: unknown } | { readonly error: string }

/** A child process that calls {@link serveParent}. It takes one call at a time. */
export class Remote<F extends Functions> implements AsyncDisposable {
  readonly process: ChildProcess
  readonly #file: string
  readonly #exited: Promise<unknown>

  static async start<F extends Functions>(file: string, args: string[], env: object = {}): Promise<Remote<F>> {
    const remote = new Remote<F>(file, args, env)
    await remote.#reply()
    return remote
  }

  private constructor(file: string, args: string[], env: object) {
    this.#file = file
    this.process = fork(file, args, {
      execArgv: [],
      env: { ...process.env, ...env },
      stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
    })
    this.#exited = once(this.process, 'exit')
  }

  async call<N extends keyof F>(name: N, ...args: Parameters<F[N]>): Promise<Awaited<ReturnType<F[N]>>> {
    this.process.send([name, args])
    return (await this.#reply()) as Awaited<ReturnType<F[N]>>
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.process.stdin?.destroy()
    if (this.process.connected) this.process.disconnect()
    await this.#exited
  }

  async #reply(): Promise<unknown> {
    const died = this.#exited.then(() => [{ error: 'the process has exited' }])
    const [reply] = (await Promise.race([once(this.process, 'message'), died])) as [Reply]
    if ('error' in reply) throw new Error(`${this.#file}: ${reply.error}`)
    return reply.value
  }
}

/** Serves the parent's calls until it disconnects. */
export async function serveParent(functions: Functions): Promise<void> {
  const reply = (message: Reply): void => {
    if (process.connected) process.send!(message)
  }
  const handle = async (name: string, args: never[]): Promise<void> => {
    try {
      reply({ value: await functions[name]!(...args) })
    } catch (error) {
      reply({ error: (error as Error).stack ?? String(error) })
    }
  }
  process.on('message', ([name, args]: [string, never[]]) => void handle(name, args))
  reply({ value: 'ready' })
  if (process.connected) await once(process, 'disconnect')
}
