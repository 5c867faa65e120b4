import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { has } from '../fixtures/era.ts'
import { readImage } from '../support/folder-image.ts'
import { BANNED, portsOf, type RecordedHosts, upArguments, variablesOf } from '../support/hosts.ts'
import { BUILD, COMMAND, HOME, runNode } from './stage.ts'
import { until } from './until.ts'

const MACHINES = ['alpha', 'laptop', 'guest']
const FOLDER = join(HOME, 'machines')
const MESH = ['--mesh', 'studio']

export async function recordHosts(release: string, folder: string): Promise<void> {
  for (const machine of MACHINES) mkdirSync(join(FOLDER, machine, 'run'), { recursive: true, mode: 0o700 })
  runNode(['fixtures/elector.ts'], { env: variablesOf(FOLDER, 'alpha') })
  const facts = await useHost(release)
  // As after a reboot. Only the first release has kept a founder's secret in the runtime directory alone.
  if (has('0.2.0')) for (const machine of MACHINES) rmSync(join(FOLDER, machine, 'run'), { recursive: true })
  const recorded: RecordedHosts = { recordedAt: Date.now(), ...facts, image: readImage(FOLDER) }
  writeFileSync(join(folder, 'hosts.json'), `${JSON.stringify(recorded, undefined, 1)}\n`)
}

async function useHost(release: string): Promise<Omit<RecordedHosts, 'recordedAt' | 'image'>> {
  await using root = await startRoot(release)
  greenroom('alpha', 'ban', BANNED, ...MESH)
  greenroom('alpha', 'rotate', ...MESH)
  const invitation = greenroom('alpha', 'invite', '--uses', '2', '--expires', '30d', '--address', root.address, ...MESH)
  greenroom('laptop', 'context', 'add', 'work', invitation, '--use')
  greenroom('laptop', 'members')
  const access = has('0.2.0') ? { revokedGuestInvitation: inviteGuests(), grants: grantRights() } : {}
  if (has('0.3.0')) deployFile()
  if (has('0.4.0')) deployFolder(portsOf(release).site)
  // The root seals its history in the background.
  await delay(2_000)
  return { id: root.id, invitation, ...access }
}

async function startRoot(release: string): Promise<AsyncDisposable & { id: string; address: string }> {
  const env = { ...process.env, ...variablesOf(FOLDER, 'alpha'), LIBRARY: `file://${BUILD}/index.ts` }
  const root = spawn(process.execPath, [COMMAND, ...upArguments(release, has)], { env, stdio: ['ignore', 'pipe', 2] })
  const exit = once(root, 'exit')
  let output = ''
  root.stdout!.on('data', (chunk: Buffer) => {
    output += chunk.toString()
  })
  await until('the root is up', () => /^(\{.*)?\}$/m.test(output))
  const { id, addresses } = JSON.parse(output) as { id: string; addresses: string[] }
  const stop = async (): Promise<void> => {
    root.kill('SIGTERM')
    await exit
  }
  return { id, address: addresses[0]!, [Symbol.asyncDispose]: stop }
}

/** Returns an invitation that it has revoked. */
function inviteGuests(): string {
  const invite = (): string => greenroom('alpha', 'invite', '--can', 'see', '--expires', '30d', ...MESH)
  greenroom('guest', 'join', invite())
  const revoked = invite()
  greenroom('alpha', 'revoke', revoked, ...MESH)
  return revoked
}

function grantRights(): { held: string; revoked: string } {
  const { machine: holder } = JSON.parse(greenroom('laptop', 'can', '--json')) as { machine: string }
  const grant = (right: string): string => {
    const made = JSON.parse(greenroom('alpha', 'grant', holder, right, '--json', ...MESH)) as Record<string, string>
    greenroom('laptop', 'grant', '--accept', made['text']!)
    return made['id']!
  }
  const grants = { held: grant('see'), revoked: grant('logs') }
  greenroom('alpha', 'revoke', grants.revoked, ...MESH)
  return grants
}

/** Deploys two editions of a file that has an entity, and that notes its starts beside its code. */
function deployFile(): void {
  for (const edition of ['one', 'two']) {
    const folder = writeProject('bank', {
      'package.json': '{ "name": "bank", "type": "module" }',
      'bank.js': `import { appendFileSync, readFileSync } from 'node:fs'
const { entity, expose } = await import(process.env.LIBRARY)
const starts = import.meta.dirname + '/starts.txt'
appendFileSync(starts, 'start;')
const about = () => ({ edition: '${edition}', starts: readFileSync(starts, 'utf8') })
const deposit = (self, cents) => (self.state.cents += cents)
export const bank = expose(import.meta, { about }, 'bank')
export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })
`,
    })
    const noTrial = has('0.4.0') ? ['--trial', '0'] : []
    greenroom('alpha', 'deploy', join(folder, 'bank.js'), '--on', 'alpha', '--group', 'banks', ...noTrial, ...MESH)
  }
  greenroom('alpha', 'call', 'bank', 'account#deposit', 'ada', '5', ...MESH)
}

/** Deploys two editions of a web server with a variable, which notes its starts in persisted data. */
function deployFolder(port: number): void {
  for (const edition of ['one', 'two']) {
    const folder = writeProject('site', {
      'package.json': '{ "name": "site", "scripts": { "start": "node server.js" } }',
      'server.js': `const fs = require('node:fs')
fs.appendFileSync('data/starts', 'start;')
const about = () => ({ edition: '${edition}', variable: process.env.A, starts: fs.readFileSync('data/starts', 'utf8') })
require('node:http').createServer((_, response) => response.end(JSON.stringify(about()))).listen(process.env.PORT)
`,
    })
    const settings = `--port ${port} --env A=${edition} --persist data --health / --keep all --trial 0`.split(' ')
    greenroom('alpha', 'deploy', folder, '--on', 'alpha', ...settings, ...MESH)
  }
}

function writeProject(name: string, files: Record<string, string>): string {
  const folder = join(HOME, name)
  mkdirSync(folder, { recursive: true })
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text)
  return folder
}

function greenroom(machine: string, ...args: string[]): string {
  return runNode([COMMAND, ...args], { env: variablesOf(FOLDER, machine) }).trim()
}
