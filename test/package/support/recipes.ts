// A reader of docs/recipes: a project with the files that the pages show, and a laptop that runs their commands.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { quotedExamples } from '../../../scripts/docs/quote-examples.ts'
import { readProjectFile } from '../../docs/sources.ts'
import { type Machines, startMachines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { deadline } from '../../support/headroom.ts'
import { execute, newProject } from '../../support/installed.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { type Postgres, startPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { ServiceHost, STEP_MS, unit } from './host-files.ts'

export const TOKEN = 'a-long-random-text'
export const DEPLOY = 'greenroom deploy . --on tag=web --keep all --port 3000 --health /healthz --env-file prod.env'
/** Not on the pages. It spares a test 20 seconds. */
export const NO_TRIAL = ' --trial 0'

export function recipe(name: string): string {
  return readProjectFile(`docs/recipes/${name}.md`)
}

const PAGES = ['web-service', 'batch-job', 'order', 'nightly-job']
  .map(recipe)
  .concat(readProjectFile('docs/guides/testing.md'))
/** The files that the pages link to instead of quoting them. */
const LINKED = [
  'recipes/batch-job/train.ts',
  'recipes/order/provider.ts',
  'recipes/nightly-job/nightly.test.ts',
  'testing/seat.ts',
]

/** Returns the project's folder. The caller removes it. */
export async function newRecipeProject(): Promise<string> {
  const manifest = JSON.parse(/```json\n(.*)/.exec(recipe('web-service'))![1]!) as { name: string }
  const project = await newProject({ manifest, packages: ['fastify@5.12.10', 'pg@8.23.1'], saveDev: true })
  for (const { file, code } of PAGES.flatMap(quotedExamples)) await writeFile(join(project, basename(file)), code)
  for (const file of LINKED) await writeFile(join(project, basename(file)), readProjectFile(`examples/${file}`))
  await writeFile(join(project, 'prod.env'), `API_TOKEN=${TOKEN}\n`)
  await writeFile(join(project, '.gitignore'), 'node_modules\nprod.env\n')
  return project
}

/** The first of its machines. They end with the test. */
export class Laptop {
  readonly machines: Machines
  readonly host: Host
  readonly #project: string

  constructor(project: string, otherMachines: number) {
    this.machines = startMachines(1 + otherMachines)
    onTestFinished(() => this.machines[Symbol.dispose]())
    this.host = this.machines.hosts[0]!
    this.#project = project
  }

  async startDatabase(): Promise<Postgres> {
    return await startPostgres({ address: this.host.address, namespace: this.host.command, fsync: false })
  }

  /** Starts the second machine with the systemd unit's commands, and joins its mesh. */
  async startUnit(): Promise<ServiceHost> {
    const alpha = new ServiceHost(this.machines, 1, 'alpha', this.#project, unit)
    await alpha.start()
    await this.joinMeshOf(alpha)
    return alpha
  }

  async joinMeshOf(host: ServiceHost): Promise<void> {
    const INVITATION = await host.run('greenroom invite --mesh studio --uses 1')
    await this.run('echo "$INVITATION" | greenroom join -', { INVITATION })
  }

  /** Starts the second and third machine with the systemd unit's commands, and joins their mesh. */
  async startUnits(store?: string): Promise<[ServiceHost, ServiceHost]> {
    const alpha = new ServiceHost(this.machines, 1, 'alpha', this.#project, unit)
    const beta = new ServiceHost(this.machines, 2, 'beta', this.#project, unit)
    if (store !== undefined) for (const host of [alpha, beta]) host.put('studio.env', `GREENROOM_STORE=${store}\n`)
    await alpha.start()
    const INVITATION = await alpha.run('greenroom invite --mesh studio --expires 24h --uses 5')
    beta.put('studio.invitation', INVITATION)
    await Promise.all([beta.start(), this.run('greenroom join "$INVITATION"', { INVITATION })])
    return [alpha, beta]
  }

  /** Runs a line of shell that must succeed, and returns its stdout. */
  async run(line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
    const [command, ...args] = [...this.host.command, 'sh', '-c', `PATH="$PWD/node_modules/.bin:$PATH"; ${line}`]
    const options = { timeout: deadline(STEP_MS), env: { ...this.#env(), ...env } }
    return (await execute(command, args, this.#project, options)).trim()
  }

  /** Like {@link run}, for a line that a recipe shows. */
  async asWritten(line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
    assert.ok(PAGES.join().includes(line.replace(NO_TRIAL, '')), `no recipe shows: ${line}`)
    return await this.run(line, env)
  }

  /** Starts a file of the project. */
  async start(file: string, args: readonly string[] = [], env: NodeJS.ProcessEnv = {}): Promise<Program> {
    const options = { args, cwd: this.#project, command: this.host.command, fromModules: true }
    return await startProgram(file, { ...options, env: { ...this.#env(), ...env } })
  }

  /** Returns the status and the location or body, or else the error's code. */
  async get({ address }: Host, path: string): Promise<string> {
    return await responseOf(await this.#request(`http://${address}:3000${path}`))
  }

  /** Resolves when the server has the request's head. The returned function sends its body. */
  async beginPut({ address }: Host, path: string, body: string, token = TOKEN): Promise<() => Promise<string>> {
    const program = await this.#request(`http://${address}:3000${path}`, token, body)
    await program.waitForLine('in flight')
    return async () => await responseOf(program)
  }

  async untilAnswer(host: Host, path: string, answer: string): Promise<void> {
    const isAnswered = async (): Promise<boolean> => {
      assert.equal(await this.get(host, path), answer)
      return true
    }
    await pollSlowly(`${path} answers ${answer}`, isAnswered, STEP_MS)
  }

  /** Stops a host of the web service with a request in flight, which must still reach the store and be answered. */
  async stopDuringRequest(service: ServiceHost, path: string, target: string): Promise<void> {
    const finish = await this.beginPut(service.host, path, target)
    const finishLate = async (): Promise<void> => {
      await this.untilAnswer(service.host, '/healthz', 'ECONNREFUSED')
      assert.equal(await finish(), '200 saved')
    }
    await Promise.all([service.stop(), finishLate()])
  }

  async #request(...args: string[]): Promise<Program> {
    return await this.start(join(import.meta.dirname, '../fixtures/http-request.ts'), args)
  }

  #env(): NodeJS.ProcessEnv {
    return { ...this.machines.env(this.host), GREENROOM_MESH: 'studio' }
  }
}

async function responseOf(request: Program): Promise<string> {
  request.endInput()
  await request.waitForExit(STEP_MS)
  return request.stdout.at(-1) ?? request.stderr.join('\n')
}
