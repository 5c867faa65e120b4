// A deployment whose health check a test can break.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { DEPLOYMENTS } from '../../deploy/builtins.ts'
import type { DeploymentStatus } from '../../deploy/records/deployment.ts'
import { waitForActor } from '../../index.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { deadline } from '../support/headroom.ts'
import { freePort, Site } from './site.ts'
import type { Studio } from './studio.ts'
import { command } from './support.ts'

export class CheckedSite extends Site {
  readonly #studio: Studio

  private constructor(studio: Studio, port: number) {
    super(studio.folder, port)
    this.#studio = studio
  }

  static async create(studio: Studio): Promise<CheckedSite> {
    return new CheckedSite(studio, await freePort())
  }

  /** Makes the check of one process, or of all, fail. */
  setFault(whose: string, fault: 'error' | 'hang' | 'spin' | 'close' | 'none'): void {
    const file = join(this.#studio.folder, `fault-${whose}`)
    if (fault === 'none') rmSync(file)
    else writeFileSync(file, fault)
  }

  async deploy(kind: 'file' | 'folder', ...flags: string[]): Promise<void> {
    await command(0, 'deploy', ...this.prepare(kind), ...flags)
  }

  /** Writes the code, and returns the arguments that deploy it. */
  prepare(kind: 'file' | 'folder'): string[] {
    const code = this.#serverCode()
    this.put('server.js', code)
    const source = kind === 'file' ? this.#studio.project.write('one', { top: code }) : this.folder
    return [source, '--name', 'site', ...this.flags, '--health', '/healthz']
  }

  /** Each host listens on a loopback address of its own. Every other path answers with the process id. */
  #serverCode(): string {
    return `
    const fs = process.getBuiltinModule('fs')
    const files = ['all', process.pid].map((whose) => ${JSON.stringify(this.#studio.folder)} + '/fault-' + whose)
    const server = process.getBuiltinModule('http').createServer((request, response) => {
      const file = request.url === '/healthz' && files.find(fs.existsSync)
      const fault = file && fs.readFileSync(file, 'utf8')
      while (fault === 'spin');
      if (fault === 'close') setInterval(() => server.close(), 100)
      if (fault === 'error') response.statusCode = 503
      if (fault !== 'hang') response.end(String(process.pid))
    })
    server.listen(process.env.PORT, process.cwd().includes('/beta/') ? '127.0.0.2' : '127.0.0.1')`
  }
}

/** The status of a host's only deployment. */
export async function statusOf(host = 'alpha'): Promise<DeploymentStatus> {
  const [status] = await ask(await waitForActor(host), DEPLOYMENTS)
  return status!
}

export async function untilStatus(expected: object, host?: string): Promise<void> {
  const options = { timeout: deadline(30_000), interval: 200 }
  await expect.poll(async () => await statusOf(host), options).toMatchObject(expected)
}
