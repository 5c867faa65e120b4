import { globSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { UpReport } from '../../cli/commands/up.ts'
import { greenroom, type Ran, startGreenroom } from '../cli/support/greenroom.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { isSince } from './fixtures/era.ts'
import { writeImage } from './support/folder-image.ts'
import { BANNED, portsOf, type RecordedHosts, upArguments, variablesOf } from './support/hosts.ts'
import { readRecording, releasesSince } from './support/recordings.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const patiently = { timeout: deadline(30_000), interval: 300 }
const MESH = ['--mesh', 'studio']

test.for(releasesSince('0.1.0'))('the machines of %s go on with all their files', async (release) => {
  const has = (first: string): boolean => isSince(release, first)
  const recorded = JSON.parse(readRecording(release, 'hosts.json')) as RecordedHosts
  writeImage(recorded.image, folder.path)
  setClockBackTo(recorded.recordedAt + 60_000)

  await expectVotesGoOn()
  await using root = await startRoot(upArguments(release, has))
  expect(root).toMatchObject({ id: recorded.id, founded: false })
  await expectMembership(recorded)
  if (has('0.2.0')) await expectGuestsAndGrants(recorded)
  if (has('0.3.0')) await expectFileRuns()
  if (has('0.4.0')) await expectFolderRuns(portsOf(release).site)
  if (has('0.2.0')) await expectHistory(recorded)
})

function setClockBackTo(time: number): void {
  const realNow = Date.now
  const backMs = realNow() - time
  vi.stubEnv('CLOCK_BACK_MS', String(backMs))
  vi.stubEnv('NODE_OPTIONS', `--import ${import.meta.resolve('./fixtures/set-clock-back.ts')}`)
  Date.now = () => realNow() - backMs
  onTestFinished(() => {
    Date.now = realNow
    vi.unstubAllEnvs()
  })
}

async function expectVotesGoOn(): Promise<void> {
  const [file = ''] = globSync(join(folder.path, 'alpha/state/**/council/votes/*.json'))
  const term = (): number => Number(/"term": ?(\d+)/.exec(readFileSync(file, 'utf8'))![1])
  const before = term()
  moveTo('alpha')
  await using elector = await startProgram(new URL('fixtures/elector.ts', import.meta.url))
  expect(await elector.waitForExit(30_000)).toMatchObject({ code: 0 })
  expect(term()).toBeGreaterThan(before)
}

async function startRoot(args: string[]): Promise<UpReport & AsyncDisposable> {
  moveTo('alpha')
  vi.stubEnv('LIBRARY', import.meta.resolve('../../index.ts'))
  const root = await startGreenroom(...args)
  await root.waitForLine(/^(\{.*)?\}$/, 30_000)
  const stop = async (): Promise<void> => {
    root.kill('SIGTERM')
    await root.waitForExit(30_000)
  }
  return { ...(JSON.parse(root.stdout.join('\n')) as UpReport), [Symbol.asyncDispose]: stop }
}

async function expectMembership({ invitation }: RecordedHosts): Promise<void> {
  // The laptop has the mesh's name from its context, and the secret and the address from its files.
  expect(await json('laptop', 'members')).toMatchObject([{ name: 'alpha' }])
  expect(JSON.stringify(await json('alpha', 'ban', ...MESH))).toContain(BANNED)
  expect(await on('second', 'join', invitation)).toMatchObject({ code: 0 })
  expect((await on('third', 'join', invitation)).stderr).toContain('2 times already')
}

async function expectGuestsAndGrants({ revokedGuestInvitation, grants }: RecordedHosts): Promise<void> {
  expect(await json('guest', 'members', ...MESH)).toMatchObject([{ name: 'alpha' }])
  expect((await on('fourth', 'join', revokedGuestInvitation!)).stderr).toContain('revoked')
  const held = expect.objectContaining({ id: grants!.held, can: ['see'], revoked: false })
  const revoked = expect.objectContaining({ id: grants!.revoked, revoked: true })
  expect(await json('alpha', 'can', ...MESH)).toMatchObject({ grants: expect.arrayContaining([held, revoked]) })
  const { machine, grants: known } = (await json('laptop', 'can')) as { machine: string; grants: object[] }
  expect(known).toContainEqual(expect.objectContaining({ id: grants!.held, to: machine }))
}

/** The file runs from the stored code, with the file that it has written there, on the host's own store. */
async function expectFileRuns(): Promise<void> {
  const call = (...args: string[]): Promise<unknown> => json('alpha', 'call', 'bank', ...args, ...MESH)
  const running = expect.objectContaining({ name: 'bank', state: 'running', groups: ['banks'] })
  await expect.poll(() => json('alpha', 'deployments', ...MESH), patiently).toContainEqual(running)
  expect(await call('bank#about')).toEqual({ edition: 'two', starts: 'start;start;' })
  expect(await call('account#deposit', 'ada', '2')).toBe(7)
  await json('alpha', 'deploy', 'bank', '--rollback', ...MESH)
  expect(await call('bank#about')).toMatchObject({ edition: 'one' })
}

async function expectFolderRuns(port: number): Promise<void> {
  const about = async (): Promise<unknown> =>
    await (await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } })).json()
  await expect.poll(about, patiently).toEqual({ edition: 'two', variable: 'two', starts: 'start;'.repeat(3) })
  await json('alpha', 'deploy', 'site', '--rollback', '--restore-env', ...MESH)
  expect(await about()).toEqual({ edition: 'one', variable: 'one', starts: 'start;'.repeat(4) })
}

async function expectHistory({ recordedAt }: RecordedHosts): Promise<void> {
  const { stdout } = await on('alpha', 'history', '--json', ...MESH)
  const entries = stdout.split('\n').map((line) => JSON.parse(line) as { at: number })
  expect(JSON.stringify(entries.filter(({ at }) => at < recordedAt))).toContain(BANNED)
  expect(await on('alpha', 'history', '--verify', ...MESH)).toMatchObject({ code: 0 })
}

/** Gives the next commands and programs the directories of a machine. */
function moveTo(machine: string): void {
  mkdirSync(join(folder.path, machine, 'run'), { recursive: true, mode: 0o700 })
  for (const [name, value] of Object.entries(variablesOf(folder.path, machine))) vi.stubEnv(name, value)
}

async function on(machine: string, ...args: string[]): Promise<Ran> {
  moveTo(machine)
  return await greenroom(...args)
}

/** The result of a command that must succeed. */
async function json(machine: string, ...args: string[]): Promise<unknown> {
  const { code, stdout, stderr } = await on(machine, ...args, '--json')
  expect(code, `greenroom ${args.join(' ')} has said: ${stderr}`).toBe(0)
  return JSON.parse(stdout)
}
