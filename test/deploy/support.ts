import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { DeploymentRow } from '../../deploy/status/deployment-rows.ts'
import { expose } from '../../index.ts'
import { type Command, startInProcess, type Ran } from '../cli/support/greenroom.ts'

/** Stands for the deployed function in calls. */
export async function price(_waitMs?: number): Promise<string> {
  throw new Error('only a deployed shop knows a price')
}
expose(import.meta, { price }, 'shop')

/** Code that prints `loading`, and then holds up its import. */
export const NEVER_LOADS = "console.log('loading'); await new Promise((go) => setTimeout(go, 1e6))"

const IMPORTED =
  'currentActor, currentSignal, deferReady, entity, expose, onDrain, openNursery, openPool, service, shield, sleep, topic'

/** A project outside the repository, whose `shop#price` returns the edition that was written last. */
export class ShopProject {
  readonly folder: string
  readonly file: string
  readonly #notes: string

  constructor(parent: string) {
    this.folder = join(parent, 'my café')
    this.file = join(this.folder, 'shop.ts')
    this.#notes = join(parent, 'notes')
    writeFileSync(this.#notes, '')
    mkdirSync(this.folder)
    writeFileSync(join(this.folder, 'package.json'), '{ "name": "my-shop", "type": "module" }')
  }

  /** @param top runs on line 2, during the import @param serve the body of `serve`, on line 3 */
  write(edition: string, { top = '', serve = '' } = {}): string {
    const lines = [
      // A checkout has no dist/, and a computed import is not shipped.
      `const { ${IMPORTED} } = await import(String('${new URL('../../index.ts', import.meta.url).href}'))`,
      top,
      `async function serve(): Promise<void> { ${serve} }`,
      `async function price(waitMs = 0): Promise<string> { await sleep(waitMs); return '${edition}' }`,
      "const shop = expose(import.meta, { price, serve }, 'shop')",
      `function note(text: unknown): void { process.getBuiltinModule('fs').appendFileSync(${JSON.stringify(this.#notes)}, text + '\\n') }`,
    ]
    writeFileSync(this.file, lines.join('\n'))
    return this.file
  }

  /** What the deployed code has passed to `note`. */
  notes(): string[] {
    return readFileSync(this.#notes, 'utf8').split('\n').slice(0, -1)
  }
}

/** Starts the command for mesh `studio` in this process. */
export function startCommand(...args: string[]): Command {
  return startInProcess(
    ...args.toSpliced(args.includes('--') ? args.indexOf('--') : args.length, 0, '--mesh', 'studio'),
  )
}

/** Runs the command for mesh `studio` in this process, and expects an exit code. A deploy has no trial time by default. */
export async function command(code: number, ...args: string[]): Promise<Ran> {
  const isQuick = args[0] === 'deploy' && !args.includes('--trial') && !args.includes('--rollback')
  const running = startCommand(...args, ...(isQuick ? ['--trial', '0'] : []))
  const exit = await running.waitForExit(60_000)
  const ran = { code: exit.code, stdout: running.stdout.join('\n'), stderr: running.stderr.join('\n') }
  expect(ran).toEqual({ ...ran, code })
  return ran
}

export async function rows(): Promise<DeploymentRow[]> {
  return JSON.parse((await command(0, 'deployments', '--json')).stdout) as DeploymentRow[]
}
