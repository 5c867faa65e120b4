import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ROOT_IS_UP } from '../../../support/lines.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { block, closePorts, openOnly, translate } from '../../support/firewall.ts'
import { type Machines, startMachines } from '../../support/machines.ts'
import { shareSecret } from '../../support/member.ts'
import type { Host } from '../../support/network.ts'
import type { functions, Plan } from '../fixtures/member.ts'
import { after, EMPTY, type Layout, type BrokenLink, type SeedForm, type Site, type Step } from './layout.ts'

const MESH = 'routes'
const PORT = 4001
const CHECKOUT = fileURLToPath(new URL('../../../../', import.meta.url))
const MEMBER = new URL('../fixtures/member.ts', import.meta.url)
/** Timeouts on an idle machine. */
const START_MS = 30_000
const ANSWER_MS = 60_000

type Functions = typeof functions

/** The host that runs a site's programs, and the one whose address the others see. They differ behind NAT. */
interface Place {
  readonly inner: Host
  readonly outer: Host
}

export interface WorldOptions {
  readonly tasks: Plan['tasks']
  /** The folder of another build of the library. */
  readonly build?: string | undefined
}

/** Sites as network namespaces. Each runs a root with the site's name, its child, and perhaps `greenroom up`. */
export class World implements Disposable {
  layout: Layout = EMPTY
  /** Every program that was started, also those that have ended. */
  readonly programs: { readonly name: string; readonly program: Program }[] = []
  readonly #machines: Machines
  readonly #options: WorldOptions
  readonly #places = new Map<Site, Place>()
  readonly #cuts = new Map<BrokenLink, Disposable>()
  readonly #secret = randomBytes(32)
  #asked = 0

  constructor(sites: readonly Site[], options: WorldOptions) {
    this.#options = options
    this.#machines = startMachines(sites.length)
    for (const [index, site] of sites.entries()) this.#places.set(site, this.#build(site, this.#machines.hosts[index]!))
  }

  async take(step: Step): Promise<void> {
    if (step.type === 'start') await this.#start(step.site, step.seed)
    else if (step.type === 'cut') this.#cut(step.link)
    else if (step.type === 'heal') this.#cuts.get(step.link)![Symbol.dispose]()
    else if ('site' in step) await this.#end(step.site, step.type)
    this.layout = after(this.layout, step)
  }

  /** Runs a function of the fixture in a site's root, or in its child. */
  async ask<Name extends keyof Functions>(
    actor: string,
    name: Name,
    ...args: Parameters<Functions[Name]>
  ): Promise<Awaited<ReturnType<Functions[Name]>>> {
    const program = this.programOf(actor.replace(/-child$/, ''))
    const id = ++this.#asked
    program.type(JSON.stringify([id, actor, name, ...args]))
    const line = await program.waitForLine(`{"id":${id},`, ANSWER_MS)
    const { value, error } = JSON.parse(line) as { value: never; error?: string }
    if (error !== undefined) throw new Error(`${name}() has failed in ${actor}: ${error}`)
    return value
  }

  programOf(root: string): Program {
    return this.programs.findLast(({ name }) => name === root)!.program
  }

  [Symbol.dispose](): void {
    this.#machines[Symbol.dispose]()
  }

  #build({ access }: Site, outer: Host): Place {
    if (access === 'open') openOnly(outer, PORT)
    if (access === 'dropping firewall') closePorts(outer, 'drop')
    if (access === 'rejecting firewall') closePorts(outer, 'reject with tcp reset')
    if (!access.includes('NAT')) return { inner: outer, outer }
    const inner = this.#machines.network.behind(outer)
    if (access === 'NAT with a forwarded port') translate(outer, { open: { port: PORT, to: inner } })
    else if (access === 'dropping NAT') translate(outer)
    else translate(outer, { strangers: 'reject with tcp reset', ports: 'random' })
    return { inner, outer }
  }

  #cut(link: BrokenLink): void {
    const [a, b] = link.ends.map((site) => this.#places.get(site)!.outer) as [Host, Host]
    const verdict = link.packets === 'dropped' ? 'drop' : 'reject with tcp reset'
    this.#cuts.set(link, block(this.#machines.network.router, a, [b], verdict))
  }

  async #start(site: Site, seed: { readonly site: Site; readonly form: SeedForm } | undefined): Promise<void> {
    const { inner, outer } = this.#places.get(site)!
    if (seed?.form !== 'invitation') shareSecret(MESH, [this.#machines.env(inner)['XDG_RUNTIME_DIR']!], this.#secret)
    const join = seed === undefined ? undefined : await this.#write(seed.site, seed.form, inner)
    const announce = site.access === 'NAT with a forwarded port' ? `${outer.address}:${PORT}` : undefined
    if (site.hasUp) await this.#startUp(site, join, announce)
    const network = {
      ...(join !== undefined && { join: seed?.form === 'invitation' ? join : [join] }),
      ...(announce !== undefined && { announce: [announce] }),
      ...(site.access !== 'no port' && { listen: [`0.0.0.0:${PORT}`] }),
    }
    const options = { mesh: MESH, name: site.name, profile: 'lan', ...(!site.hasUp && network) } as const
    const plan: Plan = { options, tasks: this.#options.tasks }
    await this.#run(site, site.name, MEMBER, [JSON.stringify(plan)], /^ready$/)
  }

  async #startUp(site: Site, invitation: string | undefined, announce: string | undefined): Promise<void> {
    const name = `${site.name}-up`
    const args = ['up', '--mesh', MESH, '--name', name, '--profile', 'lan']
    if (invitation !== undefined) args.push('--join', invitation)
    if (announce !== undefined) args.push('--announce', announce)
    await this.#run(site, name, join(this.#options.build ?? CHECKOUT, 'cli/index.ts'), args, ROOT_IS_UP)
  }

  async #run(site: Site, name: string, file: string | URL, args: string[], ready: string | RegExp): Promise<void> {
    const { inner } = this.#places.get(site)!
    const { build } = this.#options
    const env = { ...this.#machines.env(inner), LIBRARY_URL: build && pathToFileURL(join(build, 'index.ts')).href }
    const program = await startProgram(file, { args, env, command: inner.command, fromModules: build !== undefined })
    this.programs.push({ name, program })
    await program.waitForLine(ready, START_MS)
  }

  /** What a program on `joiner` gives as `join` to join through a site. */
  async #write(seed: Site, form: SeedForm, joiner: Host): Promise<string> {
    const { inner, outer } = this.#places.get(seed)!
    switch (form) {
      case 'invitation':
        if (!seed.hasUp) return await this.ask(seed.name, 'invite', MESH)
        return await this.#invitationOfUp(inner)
      case 'host:port':
        return `${outer.address}:${PORT}`
      case 'name':
        this.#machines.network.name(joiner, `${seed.name}.test`, [outer.address])
        return `${seed.name}.test:${PORT}`
      case 'multiaddr': {
        const id = await this.ask(seed.name, 'idOf', seed.hasUp ? `${seed.name}-up` : seed.name)
        return `/ip4/${outer.address}/tcp/${PORT}/p2p/${id}`
      }
    }
  }

  async #invitationOfUp(host: Host): Promise<string> {
    const { build } = this.#options
    const command = await startProgram(join(build ?? CHECKOUT, 'cli/index.ts'), {
      args: ['invite', '--mesh', MESH],
      env: this.#machines.env(host),
      command: host.command,
      fromModules: build !== undefined,
    })
    return await command.waitForLine(/^greenroom:/, START_MS)
  }

  async #end(site: Site, how: 'kill' | 'stop'): Promise<void> {
    if (how === 'kill') this.#machines.network.killProcesses(this.#places.get(site)!.inner)
    this.programOf(site.name).endInput()
    await this.programOf(site.name).waitForExit(START_MS)
    if (!site.hasUp) return
    this.programOf(`${site.name}-up`).kill('SIGTERM')
    await this.programOf(`${site.name}-up`).waitForExit(START_MS)
  }
}
