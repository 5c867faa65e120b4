// Deployed files on a single host.
import { chmodSync, cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { findActors, service } from '../../index.ts'
import { startInProcess } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { diagnose, expectStates } from './states.ts'
import { Host, hostHere, LISTEN, useStudio } from './studio.ts'
import { command, NEVER_LOADS, price, rows } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

async function up(name: string, ...flags: string[]): Promise<Host> {
  return await new Host(studio, name, flags).start()
}

const edition = async (): Promise<string> => await service('shops').run(price)
const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)

test('a syntax error in an imported file is shown with its line, and a failed first deploy leaves nothing', async () => {
  await using alpha = await up('alpha')
  writeFileSync(join(studio.project.folder, 'till.ts'), '// The till\nconst total: = 3\n')
  const { stderr } = await deploy(1, studio.project.write('one', { top: "import './till.ts'" }), '--on', 'alpha')
  expect(stderr).toMatch(/caf%C3%A9\/till\.ts:2\n[^]*const total: = 3/)
  expect(await rows()).toEqual([])
  expect(existsSync(join(alpha.kept, 'deployments'))).toBe(false)
})

test('a record that cannot be written leaves the old version serving', async () => {
  await using alpha = await up('alpha')
  await deploy(0, studio.project.write('one'), '--on', 'alpha', '--group', 'shops')
  chmodSync(join(alpha.kept, 'deployments'), 0o755)
  expect((await deploy(1, studio.project.write('two'))).stderr).toContain('chmod 700')
  await eventually('one shop is left', () => findActors('shop').length === 1)
  expect(await edition()).toBe('one')
})

test('--stop-first hands a port over, and restores the old version if the new one fails', async () => {
  await hostHere(studio)
  const probe = createServer().listen(0, '127.0.0.1')
  await eventually('it listens', () => probe.listening)
  const { port } = probe.address() as AddressInfo
  await probe[Symbol.asyncDispose]()
  const web = (text: string, before = ''): string =>
    studio.project.write(text, {
      top: "import { createServer } from 'node:http'",
      serve: `${before}; createServer((_, out) => out.setHeader('connection', 'close').end('${text}')).listen(${port}, '127.0.0.1')`,
    })
  const page = async (): Promise<string> => await (await fetch(`http://127.0.0.1:${port}`)).text()
  await deploy(0, web('one'), '--on', 'alpha', '--main', 'shop#serve')
  expect((await deploy(1, web('two'))).stderr).toMatch(/EADDRINUSE[^]*add --stop-first/)
  expect((await deploy(1, web('two', 'process.exit(3)'), '--stop-first')).stderr).toContain('code 3')
  expect(await page()).toBe('one')
  await deploy(0, web('two'), '--stop-first')
  expect(await page()).toBe('two')
  await deploy(0, 'shop.ts', '--rollback')
  expect(await page()).toBe('one')
})

test('a main function may open a pool, is restarted after a crash, and cleans up when its root stops', async () => {
  await using alpha = await up('alpha')
  const work = 'console.log(await pool.run(price)); await sleep(1e9)'
  const serve = `try { await openPool({ modules: [shop], size: 1 }, async (pool) => { ${work} }) } finally { await new Promise((go) => setTimeout(go, 100)); console.log('tidied') }`
  expect((await deploy(1, studio.project.write('one', { serve }), '--on', 'alpha', '--main', 'srve')).stderr).toContain(
    'shop#price, shop#serve',
  )
  await deploy(0, studio.project.file, '--on', 'alpha', '--main', 'serve', '--group', 'shops')
  await alpha.program.waitForLine('[shop] one')
  for (let restarts = 1; restarts <= 5; restarts++) {
    await command(0, 'kill', (await rows())[0]!.actor!)
    const isBack = async (): Promise<boolean> =>
      (await rows()).some((row) => row.state === 'running' && row.restarts === restarts)
    await pollSlowly('it runs again', isBack, 30_000)
  }
  const slow = service('shops').run(price, 2_000)
  await edition()
  await alpha.stop()
  expect(await slow).toBe('one')
  expect(alpha.program.stdout).toContain('[shop] tidied')
})

test('a deploy that waits for a hung call says so while it waits, with the drain of the old version', async () => {
  await hostHere(studio)
  await deploy(0, studio.project.write('one'), '--on', 'alpha', '--group', 'shops', '--drain', '5m')
  await edition()
  const hangUp = new AbortController()
  const hung = service('shops').with({ signal: hangUp.signal, timeoutMs: 600_000 }).run(price, 1e9)
  const deploying = startInProcess('deploy', studio.project.write('two'), '--drain', '1s', '--mesh', 'studio')
  await deploying.waitForLine(/alpha has not finished yet: .* 300 s .*--drain/, 60_000)
  hangUp.abort(new Error('hung up'))
  await expect(hung).rejects.toThrow('hung up')
  expect((await deploying.waitForExit(60_000)).code).toBe(0)
  expect(await edition()).toBe('two')
})

test.each([[[]], [['--stop-first']]])('Ctrl-C during a start leaves the old version, with flags %j', async (flags) => {
  await using alpha = await up('alpha')
  await deploy(0, studio.project.write('one'), '--on', 'alpha', '--group', 'shops')
  const [before] = await rows()
  const running = startInProcess(
    'deploy',
    studio.project.write('two', { top: NEVER_LOADS }),
    ...flags,
    '--mesh',
    'studio',
  )
  await alpha.program.waitForLine('loading', 30_000)
  running.interrupt()
  expect((await running.waitForExit()).code).toBe(130)
  await expectStates({ 'shop@alpha': 'running' })
  expect(await rows()).toMatchObject([{ version: before!.version }])
  expect(await edition()).toBe('one')
  await deploy(0, studio.project.write('three'))
})

test('unreadable records and damaged trees are reported and left, while other deployments start', async () => {
  await using alpha = await up('alpha')
  const names = ['corrupt', 'newer', 'damaged', 'missing', 'Café 1']
  for (const name of names) await deploy(0, studio.project.write(name), '--on', 'alpha', '--name', name)
  const versions = new Map((await rows()).map(({ name, version }) => [name, version!]))
  await alpha.stop('SIGKILL')
  const recordOf = (name: string): string => join(alpha.kept, 'deployments', `${name}.json`)
  const treeOf = (name: string): string => join(alpha.kept, 'code/trees', versions.get(name)!)
  const newer = readFileSync(recordOf('newer'), 'utf8').replace('"format": 2', '"format": 3')
  writeFileSync(recordOf('newer'), newer)
  writeFileSync(recordOf('corrupt'), '{"format": 1, "na')
  chmodSync(join(treeOf('damaged'), 'shop.ts'), 0o644)
  writeFileSync(join(treeOf('damaged'), 'shop.ts'), "console.log('tampered')")
  rmSync(treeOf('missing'), { recursive: true })
  // A deployment needs its tree only to make its working copy.
  rmSync(join(alpha.kept, 'code/copies'), { recursive: true })
  await alpha.start()
  const others = { 'Café 1@alpha': 'running', 'newer@alpha': 'unreadable' }
  await expectStates({
    ...others,
    'corrupt@alpha': 'unreadable',
    'damaged@alpha': 'restarting',
    'missing@alpha': 'restarting',
  })
  expect((await command(0, 'deployments')).stdout).toMatch(/corrupt.json is damaged[^]*damaged on alpha[^]*format 3/)
  expect((await diagnose()).join('\n')).toMatch(
    /problem corrupt on alpha is unreadable: .*\nproblem damaged .* restarting: /,
  )
  expect(alpha.program.stdout.join()).not.toContain('tampered')
  expect((await deploy(1, studio.project.file, '--name', 'newer')).stderr).toContain('upgrade greenroom')
  await command(1, 'undeploy', 'newer')
  expect(readFileSync(recordOf('newer'), 'utf8')).toBe(newer)
  renameSync(recordOf('corrupt'), `${recordOf('corrupt')}.old`)
  for (const name of ['corrupt', 'damaged', 'missing']) await deploy(0, studio.project.write(name), '--name', name)
  await expectStates({ ...others, 'corrupt@alpha': 'running', 'damaged@alpha': 'running', 'missing@alpha': 'running' })

  await alpha.machine.run('leave')
  expect(existsSync(alpha.kept)).toBe(false)
})

test('up without --allow-code names the deployments that it does not start', async () => {
  await using alpha = await up('alpha')
  for (const name of ['shop', 'till']) await deploy(0, studio.project.write('one'), '--on', 'alpha', '--name', name)
  const flags = ['up', '--name', 'alpha', '--listen', LISTEN, '--profile', 'lan']
  expect(await alpha.machine.fail(...flags)).toContain(`stop it with 'kill ${alpha.program.pid}'`)
  await alpha.stop()
  const said = '2 deployments are not started, because --allow-code is not given: shop, till'
  alpha.program = await alpha.machine.start(...flags)
  await alpha.program.waitForLine(ROOT_IS_UP, 30_000)
  expect(alpha.program.stderr).toContain(said)
  await alpha.stop()
  const detaching = await alpha.machine.start(...flags, '--detach')
  await detaching.waitForExit(30_000)
  await alpha.machine.run('leave')
  expect(detaching.stderr).toContain(said)
})

test('a file replaces the deployment of its name from any checkout, but from another package only with --name', async () => {
  await hostHere(studio)
  await deploy(0, studio.project.write('one'), '--on', 'alpha', '--group', 'shops')
  const checkout = join(studio.folder, 'checkout')
  const copy = (text: string, to = 'shop.ts'): string => {
    cpSync(studio.project.write(text), join(checkout, to))
    return join(checkout, to)
  }
  cpSync(studio.project.folder, checkout, { recursive: true })
  await deploy(0, copy('two'))
  expect((await deploy(2, copy('three', 'src/shop.ts'))).stderr).toContain('this is my-shop/src/shop.ts')
  writeFileSync(join(checkout, 'package.json'), '{ "name": "other", "type": "module" }')
  expect((await deploy(2, copy('three'))).stderr).toMatch(/runs my-shop\/shop.ts.*--name shop/)
  expect(await edition()).toBe('two')
  await deploy(0, copy('three'), '--name', 'shop')
  await deploy(0, copy('four'))
})

test.each([
  ['the first', []],
  ['a later', ['one']],
])('Ctrl-C in %s rollout prints what each host runs', async (_, earlier) => {
  await using alpha = await up('alpha')
  for (const text of earlier) await deploy(0, studio.project.write(text), '--on', 'alpha')
  const running = await alpha.machine.start(
    'deploy',
    studio.project.write('two', { top: NEVER_LOADS }),
    '--on',
    'alpha',
  )
  await alpha.program.waitForLine('loading', 30_000)
  running.kill('SIGINT')
  expect((await running.waitForExit()).code).toBe(130)
  const before = earlier.length > 0 ? 'version \\w{12}' : 'no version'
  expect(running.stderr.join('\n')).toMatch(new RegExp(`interrupted, with shop on alpha: ${before}, or version`))
  expect(running.stdout.filter((line) => /shop +alpha +[\da-f]{12} +running/.test(line))).toHaveLength(earlier.length)
})

test('output is read from the laptop, also live and after a crash, and the last error stays in view', async () => {
  await using alpha = await up('alpha')
  const flag = JSON.stringify(join(studio.folder, 'broken'))
  const top = `if ((await import('node:fs')).existsSync(${flag})) { console.error('no stock'); throw new Error('closed') }`
  const serve = `console.log('open'); console.error('x'.repeat(1e4)); currentActor().log.warn('low\\non change')`
  await deploy(0, studio.project.write('one', { top, serve }), '--on', 'alpha', '--main', 'serve')
  const { stdout } = await command(0, 'logs', 'shop')
  expect(stdout).toMatch(/INFO +shop \(\w{8}\) stdout: open/)
  expect(stdout).toMatch(/WARN +shop \(\w{8}\) stderr: x{8000}/)
  expect(stdout.match(/low|on change/g)).toEqual(['low', 'on change'])
  await alpha.program.waitForLine('[shop] open')

  const following = startInProcess('logs', 'shop', '--follow', '--mesh', 'studio')
  await following.waitForLine('open')
  writeFileSync(JSON.parse(flag) as string, '')
  await command(0, 'kill', 'shop')
  await following.waitForLine('stderr: no stock', 30_000)
  following.interrupt()
  await following.waitForExit()
  await eventually('no actor has its name', () => findActors('shop').length === 0)
  expect((await command(0, 'logs', 'shop')).stdout).toMatch(/stdout: open[^]*stderr: no stock/)

  rmSync(JSON.parse(flag) as string)
  await expectStates({ 'shop@alpha': 'running' })
  expect((await command(0, 'deployments')).stdout).toMatch(/shop on alpha, last error: .*closed/)
  expect(await diagnose()).toEqual([expect.stringMatching(/^note .*closed/)])
  await command(0, 'undeploy', 'shop')
  expect((await command(0, 'logs')).stdout).not.toContain('no stock')
})

test('the history has deploys and undeploys', async () => {
  await using alpha = await up('alpha')
  await deploy(0, studio.project.write('one'), '--on', 'alpha')
  await command(0, 'undeploy', 'shop')
  expect(await alpha.machine.run('history')).toMatch(/@\S+ .*deployed .*shop[^]*undeployed .*shop/)
})
