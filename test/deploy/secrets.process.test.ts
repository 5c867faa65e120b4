import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { DEPLOYMENTS } from '../../deploy/builtins.ts'
import { waitForActor } from '../../index.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command, rows } from './support.ts'

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
})
const up = async (name = 'alpha', ...flags: string[]): Promise<Host> => await new Host(studio, name, flags).start()
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

// Security: Read a deployment's variables
test.each(['folder', 'file'])(
  "a %s's secret is in its record and nowhere else, though it prints and throws it",
  async (form) => {
    await using alpha = await up()
    const file = site.put('settings.txt', 'DATABASE_URL=postgres://ada:s3cr3t-w0rd@db/shop')
    const top = `console.log(process.env.DATABASE_URL); console.log('pid', process.pid); setInterval(() => {}, 1000)
      process.on('SIGUSR2', () => { throw new Error('bad password ' + new URL(process.env.DATABASE_URL).password) })`
    const source = form === 'folder' ? site.write('one', { top, listen: '' }) : studio.project.write('one', { top })
    const said = [await deploy(0, source, '--on', 'alpha', '--name', 'site', '--env-file', file)]
    const [, pid] = (await alpha.program.waitForLine('[site] pid')).split('pid ')
    process.kill(Number(pid), 'SIGUSR2')
    await pollSlowly('it has crashed', async () => (await rows())[0]!.problem?.includes('[DATABASE_URL]'), 20_000)
    for (const words of ['deployments', 'logs', 'logs site', 'history', 'tree'])
      said.push((await command(0, ...words.split(' '), '--json')).stdout)
    said.push(JSON.stringify(await ask(await waitForActor('alpha'), DEPLOYMENTS)))
    said.push(...alpha.program.stdout, ...alpha.program.stderr)
    expect(said.flatMap((text) => text.split('\n')).filter((line) => line.includes('s3cr3t'))).toEqual([])
    const record = join(alpha.kept, 'deployments/site.json')
    const holders = execFileSync('grep', ['-rl', 's3cr3t', alpha.machine.state], { encoding: 'utf8' })
    expect(holders.trim()).toBe(record)
    expect(statSync(record).mode & 0o777).toBe(0o600)
  },
)
