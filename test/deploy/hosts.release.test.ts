import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { findActors, service } from '../../index.ts'
import { startInProcess } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { diagnose, expectStates } from './states.ts'
import { Host, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

async function up(name: string, ...flags: string[]): Promise<Host> {
  return await new Host(studio, name, flags).start()
}

const edition = async (): Promise<string> => await service('shops').run(price)
const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)

test('a host that was away is named, and catches up with a deploy, a rollback and an undeploy', async () => {
  await using _alpha = await up('alpha', '--tag', 'eu')
  await using beta = await up('beta', '--tag', 'eu')
  await using _gamma = await up('gamma')
  await deploy(0, studio.project.write('one'), '--on', 'tag=eu', '--group', 'shops')
  await beta.stop('SIGKILL')
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'away' })
  expect((await deploy(1, studio.project.write('two'))).stderr).toContain('beta is away')
  await beta.start([])
  expect((await deploy(1, studio.project.file)).stderr).toContain('beta is up, but runs without --allow-code')
  await beta.stop()
  await beta.start()
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running' })
  expect((await deploy(0, studio.project.file)).stdout).toMatch(/alpha: shop already runs.*\nbeta: shop already runs/)

  // A second rollback goes no further than the first, and neither needs the project.
  rmSync(studio.project.folder, { recursive: true })
  await beta.stop()
  await deploy(1, 'shop', '--rollback')
  await beta.start()
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running' })
  await deploy(0, 'shop', '--rollback')
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running' })
  await eventually('the first edition answers', async () => (await edition()) === 'one')

  await beta.stop()
  expect((await command(1, 'undeploy', 'shop')).stderr).toContain('beta is away')
  await beta.start()
  await expectStates({})
  expect(findActors('shop')).toEqual([])
})

test('a rollback takes each host to its own earlier version, or else to the latest of those, also when repeated', async () => {
  await using _alpha = await up('alpha')
  await using beta = await up('beta')
  await using _gamma = await up('gamma')
  const versions = async (): Promise<(string | null)[]> => (await rows()).map(({ version }) => version)
  await deploy(0, studio.project.write('seven'), '--on', 'alpha', 'beta')
  await beta.stop()
  await deploy(0, studio.project.write('eight'), '--on', 'alpha')
  expect(await diagnose()).toEqual(['ok shop on alpha is running', 'warning shop on beta is away'])
  await beta.start()
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running, behind' })
  expect(await diagnose()).toContain('warning shop on beta is running, behind')
  const [eight, seven] = await versions()
  await deploy(0, studio.project.write('nine'), '--on', 'alpha', 'beta', 'gamma')
  for (let round = 0; round < 2; round++) {
    await deploy(0, 'shop', '--rollback')
    expect(await versions()).toEqual([eight, seven, eight])
    await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running, behind', 'shop@gamma': 'running' })
  }
})

test('a failure on one host ends the rollout, and a rollback evens the hosts out', async () => {
  await using hosts = new AsyncDisposableStack()
  for (const name of ['alpha', 'beta', 'gamma']) hosts.use(await up(name))
  await deploy(0, studio.project.write('one'), '--on', 'alpha,beta,gamma', '--group', 'shops')
  const top = "if (process.env.XDG_STATE_HOME!.includes('beta')) throw new Error('not on beta')"
  const { stdout, stderr } = await deploy(1, studio.project.write('two', { top }), '--group', 'stalls')
  expect(stderr).toMatch(/greenroom: beta: .*not on beta.*\n +at .*caf%C3%A9\/shop\.ts:2/)
  expect(stdout).toMatch(
    /alpha .* running, failed trial .*\n.* beta .* running, behind .*\n.* gamma .* running, behind/,
  )
  await deploy(0, '--rollback')
  await command(0, 'undeploy', 'shop', '--on', 'beta')
  await expectStates({ 'shop@alpha': 'running', 'shop@gamma': 'running' })
  expect(await rows()).toMatchObject([{ groups: ['shops'] }, { groups: ['shops'] }])
})

test('two deploys at once leave the same version on every host', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  await deploy(0, studio.project.write('one'), '--on', 'alpha', 'beta', '--group', 'shops')
  const other = join(studio.project.folder, 'other.ts')
  renameSync(studio.project.write('two'), other)
  const commands = [other, studio.project.write('three')].map((file) =>
    startInProcess('deploy', file, '--name', 'shop', '--mesh', 'studio'),
  )
  const codes = await Promise.all(commands.map(async (one) => (await one.waitForExit(60_000)).code))
  expect(new Set(codes)).toEqual(new Set([0, 1]))
  expect(commands[codes.indexOf(1)]!.stderr.join()).toContain('another command has changed shop')
  await expectStates({ 'shop@alpha': 'running', 'shop@beta': 'running' })
})

test('a deploy warns once of an import that leads nowhere', async () => {
  await using _alpha = await up('alpha')
  await using _beta = await up('beta')
  const { stderr } = await deploy(
    0,
    studio.project.write('one', { serve: "await import('./gone.ts')" }),
    '--on',
    'alpha,beta',
  )
  expect(stderr.match(/not found.*/g)).toEqual(["not found: './gone.ts', which shop.ts imports"])
})
