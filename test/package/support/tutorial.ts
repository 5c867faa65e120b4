// The steps of docs/start/tutorial.md, with the page's own commands and files, on the installed package.
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { expect, onTestFinished } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { hasChromium } from '../../support/browser.ts'
import { eventually } from '../../support/eventually.ts'
import { execute, newProject, npm, packedTarball } from '../../support/installed.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { SCALED_WAITS } from '../../support/scaled-waits.ts'
import { logIn, openBrowser, send, waitForMessage, waitForPresent } from './chat-page.ts'
import { type Command, Reader, readPage, Script, STEP_MS, type Terminal } from './reader.ts'

export const TUTORIAL = readPage('docs/start/tutorial.md')
export const whyNoTutorial = whyNoNetwork() ?? whyNoPostgres() ?? (hasChromium ? undefined : 'needs chromium')

const HOSTS = ['alpha', 'beta', 'gamma']
const MARKUP = '<img src=x onerror="document.body.remove()"> & <b>bold</b>'

/** The commands from one heading up to another. */
export function scriptBetween(first: string, end: string): Script {
  const [from, to] = [TUTORIAL.indexOf(`\n## ${first}`), TUTORIAL.indexOf(`\n## ${end}`)]
  if (from === -1 || to === -1) throw new Error(`the tutorial lacks the heading '${first}' or '${end}'`)
  return new Script(TUTORIAL.slice(from, to))
}

/** A folder with greenroom installed. It is removed after the test. */
export async function createProject(): Promise<string> {
  const project = await newProject({ manifest: { name: 'tutorial', type: 'module' } })
  onTestFinished(() => rm(project, { recursive: true, force: true }))
  return project
}

/** A folder with only the project's packages. Hard links take less time than a second install. */
async function copyPackages(project: string): Promise<string> {
  const folder = await mkdtemp(`${project}-bare-`)
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await execute('cp', ['-al', 'node_modules', folder], project)
  return folder
}

/** Plays steps 1 to 10. */
export async function playTutorial(): Promise<void> {
  const project = await createProject()
  using reader = new Reader(['laptop', ...HOSTS, 'db'], project, await copyPackages(project))
  const script = scriptBetween('1.', 'On one machine')
  const { address, command } = reader.host('db')
  await using postgres = await startPostgres({ address, namespace: command, password: 'curtain-call' })

  await installChat(reader, script)
  await using browser = await openBrowser(reader, HOSTS)
  await chatOnLaptop(reader, script, browser)

  await connectHosts(reader, script)
  await deploy(reader, script, postgres.url)
  const [ada, bob] = await Promise.all([logIn(browser, 'alpha', 'ada'), logIn(browser, 'beta', 'bob')])
  await meet(ada, bob)

  const load = await startLoad(reader, script.next('load.ts'))
  await update(reader, script.next('greenroom deploy .'), load, [ada, bob])

  await reader.type(script.next('--name gamma'))
  await reader.repeatUntil(script.next('deployments'), /gamma +\w+ +running /)
  const cy = await logIn(browser, 'gamma', 'cy')
  await waitForPresent(bob, ['ada', 'bob', 'cy'])

  await reader.kill('alpha')
  await reader.repeatUntil(script.next('deployments'), /alpha.*away/)
  await ada.getByText('reconnecting').waitFor()
  await waitForPresent(bob, ['bob', 'cy'])
  await send(cy, 'alpha is gone :)')
  await waitForMessage(bob, 'alpha is gone 🙂')
  await waitForRanking(bob, load)
  await stopLoad(load)

  await reader.type(script.next('--name alpha'))
  await waitForMessage(ada, 'alpha is gone 🙂')

  await cleanUp(reader, script)
  expect(script.left).toEqual([])
}

/** Steps 1 to 4: a message is stored, and a reminder outlasts a restart of the server. */
async function chatOnLaptop(reader: Reader, script: Script, browser: Browser): Promise<void> {
  const start = script.next('npm start')
  const first = reader.start(start)
  await first.waitForLine(/^listening/)
  const ada = await logIn(browser, 'localhost', 'ada')
  await send(ada, 'hello')
  await waitForMessage(ada, 'hello')
  script.next('export PATH')
  expect(await reader.type(script.next('entities show'))).toContain('hello')

  await send(ada, '/remind 8 tea is ready')
  const runs = script.next('greenroom runs')
  await pollSlowly('the reminder is stored', async () => (await reader.type(runs)).includes('ada/'), STEP_MS)
  await first.interrupt()
  const second = reader.start(start)
  await second.waitForLine(/^listening/)
  await waitForMessage(ada, 'tea is ready')
  expect(await ada.getByText('tea is ready').count()).toBe(1)
  await ada.context().close()
  await second.interrupt()
}

/** Plays the section "On one machine", with the steps that it refers to. */
export async function playOnOneMachine(): Promise<void> {
  const project = await createProject()
  using reader = new Reader(['laptop'], project, project)
  reader.variables['HOME'] = reader.directory
  await installChat(reader, scriptBetween('1.', '2.'))
  const section = TUTORIAL.slice(TUTORIAL.indexOf('\n## On one machine'))
  const script = new Script(section)
  const pasted = /^```sh\n([^]*?)^```/m.exec(section)![1]!
  const alphaPid = await startLocalHosts(reader, pasted)

  const [_export, firstDeploy, deployments] = scriptBetween('6.', '7.').left
  await reader.type(firstDeploy!, SCALED_WAITS)
  expect(await reader.type(deployments!)).toMatch(/alpha.*running[^]*beta.*running/)
  const load = await startLoad(reader, script.next('load.ts'))
  await reader.type(script.next('--name gamma'))
  await reader.repeatUntil(deployments!, /gamma +\w+ +running /)

  process.kill(alphaPid, 'SIGKILL')
  await load.waitForLine(/ [1-9]\d* repeated/)
  await stopLoad(load)
  await reader.type({ machine: 'laptop', line: /^on alpha up .*/m.exec(pasted)![0] })
  await reader.repeatUntil(deployments!, /alpha +\w+ +running /)

  await reader.type(script.next('leave'))
  await eventually('the laptop is empty', () => reader.isEmpty('laptop'), STEP_MS)
  expect(script.left).toEqual([])
}

/** Pastes the block into a shell, and keeps what that defines for later commands. Returns the process id of alpha. */
async function startLocalHosts(reader: Reader, pasted: string): Promise<number> {
  const printVariables = 'echo "$GREENROOM_STORE"; echo "$INVITATION"'
  const output = await reader.type({ machine: 'laptop', line: `set -e\n${pasted}${printVariables}` })
  const [GREENROOM_STORE, INVITATION] = output.trim().split('\n').slice(-2)
  Object.assign(reader.variables, { GREENROOM_STORE, INVITATION })
  reader.functions = /^on\(\) \([^]*?^\)/m.exec(pasted)![0]
  return Number(/(?:pid|process) (\d+)/.exec(output)![1])
}

async function connectHosts(reader: Reader, script: Script): Promise<void> {
  await reader.type(script.next('--name alpha'))
  reader.variables['INVITATION'] = (await reader.type(script.next('greenroom invite'))).trim()
  await reader.type(script.next('--name beta'))
  await reader.type(script.next('greenroom join'))
  expect(await reader.type(script.next('greenroom members'))).toMatch(/alpha[^]*beta/)
}

/** Step 1, up to the start. */
export async function installChat(reader: Reader, script: Script): Promise<void> {
  const project = reader.folder
  const unpack = script.next('tar ')
  await copyFile(await packedTarball(), join(project, /\S+\.tgz/.exec(unpack.line)![0]))
  await reader.type(unpack)
  reader.folder = join(project, script.next('cd ').line.slice('cd '.length))
  const [, ...args] = script.next('npm install').line.split(' ')
  // This keeps greenroom's dependencies at the tested versions, and npm need not unpack them again.
  await copyFile(join(project, 'package-lock.json'), join(reader.folder, 'package-lock.json'))
  await execute('cp', ['-al', 'node_modules', reader.folder], project)
  await rm(join(reader.folder, 'node_modules/.package-lock.json'))
  // npm runs outside the laptop, which reaches no registry.
  await npm(args, reader.folder)
}

async function deploy(reader: Reader, script: Script, store: string): Promise<void> {
  script.next('export GREENROOM_STORE=')
  const command = script.next('greenroom deploy .')
  // Only this command names the store, so the hosts must get it from the release. Later deploys keep its short trial.
  await reader.type(command, { GREENROOM_STORE: store, ...SCALED_WAITS })
  expect(await reader.type(script.next('deployments'))).toMatch(/alpha.*running[^]*beta.*running/)
}

/** Two users see each other, and what one writes stays text. */
export async function meet(ada: Page, bob: Page): Promise<void> {
  await waitForPresent(ada, ['ada', 'bob'])
  await send(ada, MARKUP)
  await waitForMessage(bob, MARKUP)
  expect(await bob.locator('#lines p *').count()).toBe(0)
}

async function startLoad(reader: Reader, command: Command): Promise<Terminal> {
  const load = reader.start(command)
  await load.waitForLine(/^[1-9]\d* sent/)
  return load
}

/** Step 7: no request fails, and the open pages reach the new code. */
async function update(reader: Reader, command: Command, load: Terminal, pages: [Page, Page]): Promise<void> {
  const [, before = '', after = ''] = /^```diff\n-(.*)\n\+(.*)\n```/m.exec(TUTORIAL)!
  const file = join(reader.folder, 'rooms.ts')
  const source = await readFile(file, 'utf8')
  expect(source).toContain(before)
  await writeFile(file, source.replace(before, after))

  const sentBefore = sentBy(load)
  await reader.type(command)
  await send(pages[0], 'updated :)')
  await waitForMessage(pages[1], 'updated 🙂')
  const printed = load.lines.length
  await eventually('the load reports again', () => load.lines.length > printed)
  expect(load.lines.at(-1)).toMatch(/ sent, 0 repeated$/)
  expect(sentBy(load)).toBeGreaterThan(sentBefore)
}

function sentBy(load: Terminal): number {
  return Number.parseInt(load.lines.at(-1) ?? '')
}

/** Waits until the schedule has counted more messages than the load has sent by now. */
async function waitForRanking(page: Page, load: Terminal): Promise<void> {
  const sent = sentBy(load)
  const count = page.getByRole('link', { name: '# load' }).locator('small')
  const ranked = async (): Promise<number> => Number((await count.innerText()).replaceAll(/\D/g, ''))
  await eventually('the schedule runs again', async () => (await ranked()) > sent + 10, STEP_MS)
}

/** Step 9: some requests were repeated, and each message is stored once. */
async function stopLoad(load: Terminal): Promise<void> {
  const code = await load.interrupt()
  expect(load.lines.at(-1)).toMatch(/^(\d+) sent, [1-9]\d* repeated, \1 stored$/)
  expect(code).toBe(0)
}

async function cleanUp(reader: Reader, script: Script): Promise<void> {
  const leave = script.next('greenroom leave')
  await Promise.all(['laptop', ...HOSTS].map((machine) => reader.type({ ...leave, machine })))
  await eventually('the hosts are empty', () => HOSTS.every((name) => reader.isEmpty(name)), STEP_MS)
}
