// The days after a deploy, for an application on real packages: with the installed package, and a host that cannot see it.
import assert from 'node:assert/strict'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { execute, newProject } from '../../support/installed.ts'
import { TRIAL_HAS_BEGUN } from '../../support/lines.ts'
import { type Postgres, startPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { CodeHosts, STEP_MS } from './code-hosts.ts'
import { generateProject, type Recipe } from './generated-projects.ts'

const PORT = '8123'
export const WEB_FLAGS = ['--port', PORT, '--instances', '2', '--health', '/']

/** A project on a laptop, and the host `alpha`. */
export class ApplicationLife {
  readonly folder: string
  readonly hosts: CodeHosts
  #root!: Program

  static async start(recipe: Recipe): Promise<ApplicationLife> {
    const bare = await newProject()
    onTestFinished(() => rm(bare, { recursive: true, force: true }))
    const life = new ApplicationLife(await generateProject(recipe), bare)
    life.#root = await life.hosts.up('alpha')
    return life
  }

  private constructor(workspace: string, bare: string) {
    this.folder = join(workspace, 'app')
    this.hosts = new CodeHosts(['alpha'], { workspace, bare })
  }

  async startDatabase(): Promise<Postgres> {
    const { address, command } = this.hosts.host('alpha')
    return await startPostgres({ address, namespace: command, fsync: false })
  }

  async build(): Promise<void> {
    await execute('npm', ['run', 'build', '--if-present'], this.folder)
  }

  /** Makes the file say "second edition", and builds. */
  async edit(file: string): Promise<void> {
    const path = join(this.folder, file)
    await writeFile(path, (await readFile(path, 'utf8')).replace('first edition', 'second edition'))
    await this.build()
  }

  /** Expects an exit code, and returns stderr. */
  async deploy(code: number, ...args: string[]): Promise<string> {
    return await stderrOf(await this.hosts.start('deploy', ...args), code)
  }

  /** Deploys a release, and crashes it once its trial has begun. Returns stderr. */
  async #crashOnTrial(): Promise<string> {
    const trigger = join(this.hosts.machines.directory, 'crash')
    const running = await this.hosts.start('deploy', '.', '--env', `CRASH=${trigger}`, '--trial', '1h')
    await running.waitForLine(TRIAL_HAS_BEGUN, 2 * STEP_MS)
    await writeFile(trigger, '')
    return await stderrOf(running, 1)
  }

  async reboot(): Promise<void> {
    this.#root.kill('SIGTERM')
    await this.#root.waitForExit(STEP_MS)
    this.#root = await this.hosts.up('alpha')
    await this.hosts.untilDeployments(/running(?! 1\/2)/)
  }

  /** The body of a path. @throws Error unless the status is 200 */
  async get(path: string): Promise<string> {
    const url = new URL(path, `http://127.0.0.1:${PORT}`).href
    const script =
      'const r = await fetch(process.argv[1]); console.log(await r.text()); process.exitCode = r.ok ? 0 : 1'
    const [command = '', ...args] = this.hosts.host('alpha').command
    return await execute(command, [...args, process.execPath, '-e', script, url], this.folder)
  }

  /** Runs `during` while clients keep asking for the paths, and expects no request to fail. */
  async underLoad(paths: readonly string[], during: () => Promise<unknown>): Promise<void> {
    const args = paths.map((path) => new URL(path, `http://127.0.0.1:${PORT}`).href)
    const options = { args, command: this.hosts.host('alpha').command, fromModules: true }
    const load = await startProgram(new URL('../fixtures/http-load.ts', import.meta.url), options)
    await load.waitForLine(/./, STEP_MS)
    await during()
    load.endInput()
    assert.deepEqual((await load.waitForExit(STEP_MS)).code, 0)
    assert.deepEqual(
      load.stdout.filter((line) => line.startsWith('failed')),
      [],
    )
  }

  /** The scripts that the front page names now. */
  async scripts(): Promise<string[]> {
    return [...new Set((await this.get('/')).match(/(?<=")\.?\/[^"]+\.js(?=")/g))]
  }

  /** After a first deploy of a web application: an update, a release that crashes, a rollback and a reboot. */
  async liveThrough(editedFile: string): Promise<void> {
    const first = await this.scripts()
    await this.edit(editedFile)
    await this.underLoad(['/', ...first], async () => await this.deploy(0, '.'))
    assert.match(await this.get('/'), /second edition/)

    const both = [...new Set([...first, ...(await this.scripts())])]
    assert.deepEqual(both.length > first.length, first.length > 0)
    await this.underLoad(['/', ...both], async () => {
      assert.match(await this.deploy(1, '.', '--env', 'CRASH=0'), /code 3/)
      await this.deploy(0, 'app', '--rollback')
    })
    // A crash takes the requests of its process with it, so this one has no load.
    assert.match(await this.#crashOnTrial(), /code 3/)
    await this.reboot()
    assert.match(await this.get('/'), /first edition/)
    for (const script of both) await this.get(script)
  }
}

async function stderrOf(command: Program, expectedCode: number): Promise<string> {
  const { code } = await command.waitForExit(2 * STEP_MS)
  const stderr = command.stderr.join('\n')
  assert.equal(code, expectedCode, stderr)
  return stderr
}
