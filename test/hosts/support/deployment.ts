// Runs the service of examples/kubernetes as its manifest would, with a network namespace for each pod.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { Mount } from '../../support/mount.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { type Host, makeNetwork, type Network } from './network.ts'
import { ip, named } from './peers.ts'

const WAIT_MS = 40_000

export interface Pod {
  readonly name: string
  readonly host: Host
  readonly address: string
  readonly mount: Mount
  readonly program: Program
}

export class Deployment implements Disposable {
  readonly network: Network
  /** Those that run, oldest first. */
  readonly pods: Pod[] = []
  /** Each line of the singleton, in the order of arrival. */
  readonly work: { readonly pod: string; readonly token: string }[] = []
  /** What a new pod mounts. */
  secret: string
  readonly #folder: string
  readonly #family: 4 | 6
  readonly #timers: NodeJS.Timeout[] = []
  #client: Program | undefined
  #started = 0

  /** @param size how many pods it can ever start. Each gets a new address. */
  constructor(folder: string, secret: string, size: number, family: 4 | 6 = 4) {
    this.network = makeNetwork(size + 1, family === 4 ? 'routed' : 'switched')
    this.secret = secret
    this.#folder = folder
    this.#family = family
    if (family === 6)
      for (const host of this.network.hosts) {
        ip(host, '-4 address flush dev eth0')
        ip(host, `address add ${this.#addressOf(host)}/64 dev eth0 nodad`)
      }
    this.publish([])
  }

  /** The outcomes of the client's requests. */
  get requests(): string[] {
    return this.#client!.stdout.filter((line) => line.startsWith('request '))
  }

  /** Sets what DNS answers for the headless service. */
  publish(pods: readonly Pod[] = this.pods): void {
    const addresses = pods.map(({ address }) => address)
    for (const host of this.network.hosts) this.network.name(host, 'shop-peers', addresses)
  }

  async start(): Promise<Pod> {
    this.#client ??= await startProgram(new URL('../fixtures/cluster-client.ts', import.meta.url), {
      command: this.network.hosts[0]!.command,
    })
    this.#started++
    const host = this.network.hosts[this.#started]!
    const name = `shop-${this.#started}`
    const home = join(this.#folder, name)
    const mount = new Mount(join(home, 'mount'), this.secret)
    const mesh = { GREENROOM_MESH: 'shop', GREENROOM_JOIN: 'shop-peers:4001', GREENROOM_SECRET_FILE: mount.file }
    const program = await startProgram(new URL('../../../examples/kubernetes/main.ts', import.meta.url), {
      command: named(host, name).command,
      env: { ...mesh, XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home },
    })
    const pod = { name, host, address: this.#addressOf(host), mount, program }
    this.pods.push(pod)
    this.#watchWork(pod)
    await this.route(this.pods)
    return pod
  }

  /** Takes a pod out of the service, as `preStop` allows for, and then stops it. */
  async stop(pod: Pod): Promise<void> {
    this.pods.splice(this.pods.indexOf(pod), 1)
    await this.route(this.pods)
    pod.program.kill('SIGTERM')
    assert.equal((await pod.program.waitForExit(WAIT_MS)).code, 0, pod.program.stderr.join('\n'))
  }

  /** Sends requests to these pods alone. */
  async route(pods: readonly Pod[]): Promise<void> {
    const line = pods.map((pod) => this.#inUrl(pod)).join(' ')
    await this.#untilClientSays(
      (said) => said === `round ${line}`,
      () => this.#client!.type(line),
    )
  }

  /** Waits until a pod is ready, and has had an answer from each of the others. */
  async untilWhole(pod: Pod): Promise<void> {
    for (const { name } of this.pods)
      await this.#untilClientSays((said) => said === `request ${this.#inUrl(pod)} 200 ${name}`)
  }

  async untilUnready(pod: Pod, why: string): Promise<void> {
    await this.#untilClientSays((said) => said.startsWith(`unready ${this.#inUrl(pod)} 503`) && said.includes(why))
  }

  /** Waits for the singleton's next line from one of these pods, and returns that pod. */
  async untilWork(pods: readonly Pod[] = this.pods): Promise<Pod> {
    const from = this.work.length
    const find = (): Pod | undefined => pods.find(({ name }) => this.work.slice(from).some(({ pod }) => pod === name))
    return (await eventually('the singleton works', find, WAIT_MS))!
  }

  [Symbol.dispose](): void {
    for (const timer of this.#timers) clearInterval(timer)
    this.network[Symbol.dispose]()
  }

  async #untilClientSays(matches: (line: string) => boolean, cause?: () => void): Promise<void> {
    const { stdout } = this.#client!
    const from = stdout.length
    cause?.()
    await eventually(`the client says ${String(matches)}`, () => stdout.slice(from).some(matches), WAIT_MS)
  }

  #watchWork({ name, program }: Pod): void {
    let read = 0
    const collect = (): void => {
      for (const line of program.stdout.slice(read)) this.work.push({ pod: name, token: line.split(' ').at(-1)! })
      read = program.stdout.length
    }
    this.#timers.push(setInterval(collect, 5))
  }

  #addressOf({ address, number }: Host): string {
    return this.#family === 4 ? address : `2001:db8::${number}`
  }

  #inUrl({ address }: Pod): string {
    return this.#family === 4 ? address : `[${address}]`
  }
}
