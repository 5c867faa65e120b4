// What hosts may ask of each other when one of them requires grants.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { edition } from './keeping.ts'
import { Host, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

const up = async (name: string, ...flags: string[]) => await new Host(studio, name, ['--tag', 'web', ...flags]).start()
const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)
const startsOn = (host: string): string[] => studio.project.notes().filter((line) => line.includes(host))
const recordOn = (host: Host): string => readFileSync(join(host.kept, 'deployments/shop.json'), 'utf8')

async function grant(at: Host, to: Host, rights: string): Promise<void> {
  const [holder] = /12D3\w+/.exec(await to.machine.run('can'))!
  await to.machine.run('grant', '--accept', await at.machine.run('grant', holder, rights))
}

async function expectRefusal(host: Host, right: string): Promise<void> {
  const isLogged = (): boolean => host.program.stderr.some((line) => line.includes(`the right '${right}' is missing`))
  await eventually(`it is refused the right ${right}`, isLogged, 60_000)
  expect(readdirSync(join(host.kept, 'code/trees'))).toEqual([])
}

// Security: Have a command carry a rule of `--keep` to a guarded host
test("an operator's deploy does not move a guarded host's deployment to a member that has its own --keep", async () => {
  await using alpha = await up('alpha', '--grants', 'required')
  await using beta = await up('beta')
  await alpha.machine.run('deploy', edition(studio, 'one'), '--on', 'alpha', '--trial', '0')
  await beta.machine.run('deploy', edition(studio, 'other'), '--on', 'beta', '--keep', '1', '--trial', '0')
  await alpha.machine.run('deploy', edition(studio, 'two'))
  expect(startsOn('alpha')).toEqual(['one on alpha', 'two on alpha'])
  expect(recordOn(alpha)).not.toContain('"keep"')
})

// Security: Claim a tag to get a deployment's code and variables
test('a matching host gets code and variables only once it holds the right to them', async () => {
  await using alpha = await up('alpha', '--grants', 'required')
  const flags = ['--on', 'tag=web', '--keep', 'all', '--env', 'MOTTO=!hunter22', '--trial', '0']
  await alpha.machine.run('deploy', edition(studio, 'one'), ...flags)
  await using beta = await up('beta')
  await expectRefusal(beta, 'see')
  await grant(alpha, beta, 'all,deploy')
  await alpha.machine.run('deploy', edition(studio, 'two'))
  await expectRefusal(beta, 'code')
  expect(recordOn(beta)).not.toContain('hunter22')
  await grant(alpha, beta, 'code')
  await expect.poll(() => startsOn('beta'), { timeout: deadline(30_000) }).toEqual(['two on beta!hunter22'])
})

// Security: Deploy or undeploy on a guarded host through an open one
test('a host that requires grants takes plans and releases only from a peer that may deploy on it', async () => {
  await using alpha = await up('alpha')
  await deploy(0, edition(studio, 'one'), '--on', 'tag=web', '--keep', 'all')
  await using beta = await up('beta', '--grants', 'required')
  await expectRefusal(beta, 'deploy')
  expect(readdirSync(beta.kept)).not.toContain('deployments')
  await grant(beta, alpha, 'deploy')
  await expectRefusal(beta, 'code')
  await grant(beta, alpha, 'code')
  await expect.poll(() => startsOn('beta'), { timeout: deadline(30_000) }).toEqual(['one on beta'])
})
