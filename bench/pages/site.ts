import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Editor } from './editor-process.ts'
import type { Page, Pages } from './pages-process.ts'
import type { Project } from './project.ts'
import { Remote } from './remote.ts'
import type { Gateway, System } from './workload.ts'

const PAGES_PER_PROCESS = 2_000
const TEXT = 'x'.repeat(64)
const LARGE_TEXT = 'x'.repeat(128 * 1024)
/** More than the buffers of a TCP connection hold. */
const BACKLOG_BYTES = 12 * 1024 * 1024

export const BACKLOG_KEY = 'backlog'

/** Pages that were opened together. */
export interface Crowd extends AsyncDisposable {
  /** Waits until every watch has received the site's last change, and returns their number. */
  caughtUp(): Promise<number>
  /** The pages read nothing from their sockets until `thaw`. */
  freeze(): Promise<void>
  thaw(): void
}

/** The server of one system, with its pages in other processes. */
export class Site implements AsyncDisposable {
  readonly #system: System
  readonly server: Remote<Gateway>
  readonly #programs: string
  readonly #resources: AsyncDisposableStack
  #users = 0
  #changes = 0

  static async start(project: Project, system: System): Promise<Site> {
    await using resources = new AsyncDisposableStack()
    const folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
    resources.defer(() => rmSync(folder, { recursive: true, force: true }))
    const programs = join(project.folder, 'bench', 'pages')
    const program = join(programs, system === 'socket.io' ? 'socket-io-process.ts' : 'gateway-process.ts')
    const env = { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder }
    const server = resources.use(await Remote.start<Gateway>(program, [system, folder], env))
    return new Site(system, server, programs, resources.move())
  }

  private constructor(system: System, server: Remote<Gateway>, programs: string, resources: AsyncDisposableStack) {
    this.#system = system
    this.server = server
    this.#programs = programs
    this.#resources = resources
  }

  /** Opens pages, each of a new user, evenly over `spreadMs`. Waits until each has the state of its keys. */
  async open(count: number, keysOf: (page: number) => readonly string[], spreadMs = 0): Promise<Crowd> {
    const address = await this.server.call('address')
    const pages = Array.from({ length: count }, (_, i): Page => ({ user: `user-${this.#users + i}`, keys: keysOf(i) }))
    this.#users += count
    const processes: Remote<Pages>[] = []
    while (processes.length * PAGES_PER_PROCESS < count)
      processes.push(
        this.#resources.use(await Remote.start<Pages>(join(this.#programs, 'pages-process.ts'), [this.#system])),
      )
    const inEach = async (act: (remote: Remote<Pages>) => Promise<void>): Promise<void> => {
      await Promise.all(processes.map(act))
    }
    const crowd: Crowd = {
      caughtUp: async () => {
        const counts = await Promise.all(processes.map((remote) => remote.call('waitFor', this.#changes)))
        return counts.reduce((sum, watches) => sum + watches)
      },
      freeze: () => inEach((remote) => remote.call('freeze')),
      thaw: () => processes.forEach((remote) => remote.process.stdin!.write('\n')),
      [Symbol.asyncDispose]: () => inEach((remote) => remote[Symbol.asyncDispose]()),
    }
    await inEach((remote) => remote.call('open', address, pages.splice(0, PAGES_PER_PROCESS), spreadMs))
    await crowd.caughtUp()
    return crowd
  }

  async openEditor(): Promise<Remote<Editor>> {
    return await Remote.start<Editor>(join(this.#programs, 'editor-process.ts'), [await this.server.call('address')])
  }

  /** Opens frozen pages. Large changes of a second key, `BACKLOG_KEY`, use up what the gateway may send them. */
  async openStuck(count: number, keys: readonly string[]): Promise<Crowd> {
    await this.server.call('set', [BACKLOG_KEY], { change: this.#changes, text: TEXT })
    const crowd = await this.open(count, () => [...keys, BACKLOG_KEY])
    await crowd.freeze()
    // A page that does read shows that each change has come as far as the gateway.
    await using reader = await this.open(1, () => [BACKLOG_KEY])
    for (let sent = 0; sent < BACKLOG_BYTES; sent += LARGE_TEXT.length) {
      await this.change([BACKLOG_KEY], LARGE_TEXT)
      await reader.caughtUp()
    }
    return crowd
  }

  /** Changes the keys, without waiting for the pages. */
  async change(keys: readonly string[], text = TEXT): Promise<void> {
    this.#changes += 1
    await this.server.call('set', keys, { change: this.#changes, text })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync()
  }
}
