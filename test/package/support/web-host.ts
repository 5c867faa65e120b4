import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hideFolder } from '../../hosts/support/hide-folder.ts'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { execute, newProject, shellEnvironment } from '../../support/installed.ts'

const COMMAND = 'node_modules/greenroom/dist/cli/index.js'

/** A host that runs the installed package, and a project with a plain HTTP server to deploy on it. */
export class WebHost implements AsyncDisposable {
  readonly #home = mkdtempSync(join(tmpdir(), 'greenroom-web-'))
  /** The server's folder. The host cannot see it, if this machine allows namespaces. */
  readonly project: string = join(this.#home, 'web')
  readonly #env = { XDG_RUNTIME_DIR: this.#home, XDG_STATE_HOME: join(this.#home, 'state'), GREENROOM_MESH: 'web' }
  readonly #installed: string
  readonly #root: ChildProcess
  readonly #exited: Promise<unknown>

  static async start(): Promise<WebHost> {
    const host = new WebHost(await newProject())
    const isUp = await host.#untilUp()
    if (isUp) return host
    await host[Symbol.asyncDispose]()
    throw new Error('the host did not start')
  }

  private constructor(installed: string) {
    this.#installed = installed
    mkdirSync(this.project)
    writeFileSync(join(this.project, 'package.json'), '{ "name": "web", "scripts": { "start": "node server.js" } }')
    const prefix = whyNoNetwork() === undefined ? hideFolder(this.project) : []
    const up = [process.execPath, COMMAND, 'up', '--name', 'alpha', '--listen', '127.0.0.1:0', '--allow-code']
    const [command = '', ...args] = [...prefix, ...up]
    const env = { ...shellEnvironment(), ...this.#env }
    const log = openSync(this.logFile('root'), 'a')
    this.#root = spawn(command, args, { cwd: installed, env, stdio: ['ignore', log, 'inherit'] })
    closeSync(log)
    this.#exited = once(this.#root, 'exit')
  }

  /** A file for a program's output, which is removed with the host. */
  logFile(name: string): string {
    return join(this.#home, `${name}.log`)
  }

  /** Returns false if the root has exited. */
  async #untilUp(): Promise<boolean> {
    const hasExited = (): boolean => (this.#root.exitCode ?? this.#root.signalCode) !== null
    await eventually('the host prints', () => statSync(this.logFile('root')).size > 0 || hasExited(), 30_000)
    return !hasExited()
  }

  get pid(): number {
    return this.#root.pid!
  }

  /** Deploys a server that answers each request with `edition`. It knows nothing of signals or of greenroom. */
  async deploy(edition: string, port: number, { logsRequests = false } = {}): Promise<void> {
    const log =
      'console.log(JSON.stringify({ time: Date.now(), method: request.method, url: request.url, status: 200 }))'
    const source = `require('node:http')
  .createServer((request, response) => {
    ${logsRequests ? log : ''}
    response.end('${edition}')
  })
  .listen(process.env.PORT, () => console.log('listening'))
`
    writeFileSync(join(this.project, 'server.js'), source)
    const args = [COMMAND, 'deploy', this.project, '--on', 'alpha', '--port', String(port), '--trial', '0']
    await execute(process.execPath, args, this.#installed, { env: this.#env })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#root.kill('SIGTERM')
    await this.#exited
    for (const folder of [this.#home, this.#installed]) rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
}

export async function unusedPort(): Promise<number> {
  await using server = createServer().listen(0)
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}
