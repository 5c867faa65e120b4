// Measures shipping with the installed package, between hosts that are network namespaces.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { hideFolder } from '../../test/hosts/support/hide-folder.ts'
import { type Host, makeNetwork } from '../../test/hosts/support/network.ts'
import { newWorkspace, sizes, writeFiles } from '../../test/package/support/workspace.ts'
import { execute, newProject } from '../../test/support/installed.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { enlarge, filesOfTrees, SENDER, TAR_RECEIVER } from './ship-project.ts'

const COMMAND = 'node_modules/greenroom/dist/cli/index.js'
const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'

using network = makeNetwork(3)
/** `alpha` accepts code, and cannot see the project. `beta` has the project installed. */
const [laptop, alpha, beta] = network.hosts as [Host, Host, Host]
const [workspace, bare] = [await newWorkspace('npm'), await newProject()]
const base = dirname(workspace)
const app = join(workspace, 'app')
const homeOf = (host: Host): string => join(base, `host${host.number}`)
const store = join(homeOf(alpha), 'state/greenroom/bench.kept/code')
let codeHost: Running | undefined
let edits = 0
let isEnlarged = false

/** A process on a host, whose lines are timed as they arrive. */
class Running {
  readonly child: ChildProcessWithoutNullStreams
  readonly closed: Promise<unknown>
  readonly #lines: { readonly text: string; readonly at: number }[] = []
  #changed = Promise.withResolvers<void>()

  constructor(host: Host, args: readonly string[], cwd: string) {
    const [ip = '', ...inHost] = [...host.command, ...(host === alpha ? hideFolder(workspace) : [])]
    this.child = spawn(ip, [...inHost, ...args], { cwd, env: { ...process.env, ...envOf(host) } })
    this.closed = once(this.child, 'close')
    for (const input of [this.child.stdout, this.child.stderr])
      createInterface({ input }).on('line', (text) => {
        this.#lines.push({ text, at: performance.now() })
        this.#changed.resolve()
        this.#changed = Promise.withResolvers()
      })
  }

  async line(words: string): Promise<{ readonly text: string; readonly at: number }> {
    for (let isClosed = false; ;) {
      const found = this.#lines.find(({ text }) => text.includes(words))
      if (found !== undefined) return found
      if (isClosed) throw new Error(`no line has '${words}':\n${this.#lines.map(({ text }) => text).join('\n')}`)
      isClosed = (await Promise.race([this.#changed.promise, this.closed])) !== undefined
    }
  }
}

function envOf(host: Host): NodeJS.ProcessEnv {
  const home = homeOf(host)
  mkdirSync(home, { recursive: true, mode: 0o700 })
  const folders = { XDG_RUNTIME_DIR: home, XDG_STATE_HOME: join(home, 'state'), XDG_CACHE_HOME: join(home, 'cache') }
  return { ...folders, GREENROOM_MESH: 'bench' }
}

async function greenroom(host: Host, ...args: string[]): Promise<string> {
  const [ip = '', ...inHost] = host.command
  return await execute(ip, [...inHost, process.execPath, COMMAND, ...args], bare, { env: envOf(host) })
}

async function up(host: Host, cwd: string, ...flags: string[]): Promise<Running> {
  const peer = new Running(host, [process.execPath, COMMAND, 'up', ...flags], cwd)
  await peer.line('is up')
  return peer
}

/** Starts `alpha` again with an empty store, so that its peak memory is that of the next upload. */
async function emptyHost(): Promise<Running> {
  codeHost?.child.kill('SIGTERM')
  await codeHost?.closed
  for (const folder of [store, join(homeOf(laptop), 'state/greenroom/code-hashes')])
    rmSync(folder, { recursive: true, force: true })
  codeHost = await up(alpha, bare, '--name', 'alpha', '--allow-code')
  return codeHost
}

/** Runs a new program that starts an actor and calls it. Times are from its `startActor`. */
async function firstResult(on: 'alpha' | 'beta', file = 'images.ts'): Promise<Reading> {
  const flags = on === 'alpha' ? ['--ship'] : []
  const sender = new Running(
    laptop,
    [process.execPath, join(workspace, COMMAND), 'run', ...flags, 'sender.ts', on, file],
    app,
  )
  const { at } = await sender.line('starting')
  const result = await sender.line('"size"')
  const uploadMs = on === 'alpha' ? (await sender.line('shipped version')).at - at : 0
  await sender.closed
  const { size, bytes, mb } = JSON.parse(result.text) as { size: string; bytes: number; mb: number }
  if (size !== '64x32') throw new Error(`the actor answered ${size}`)
  return { ms: result.at - at, uploadMs, bytes, mb }
}

async function edit(): Promise<Reading> {
  if (edits === 0) {
    await emptyHost()
    await firstResult('alpha')
  }
  await writeFiles(workspace, { 'sizes/index.ts': `${sizes(1)}// edit ${++edits}\n` })
  const before = edits % 2 === 0 ? await firstResult('beta') : undefined
  const { ms, bytes } = await firstResult('alpha')
  const installed = before ?? (await firstResult('beta'))
  return {
    ms: ms!,
    floor: installed['ms']!,
    over: ms! / installed['ms']!,
    bytes: Math.max(1, bytes! - installed['bytes']!),
  }
}

async function upload(file?: string): Promise<{ ms: number; sender: number; host: number }> {
  const { child } = await emptyHost()
  const { uploadMs, mb } = await firstResult('alpha', file)
  const peakKb = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, 'latin1'))![1]
  return { ms: uploadMs!, sender: mb!, host: Number(peakKb) / 1_024 }
}

/** Milliseconds to pack, send and unpack the files that the last upload stored. */
async function tarOfSameFiles(): Promise<number> {
  const [list, unpacked] = [join(base, 'list'), join(base, 'unpacked')]
  writeFileSync(list, filesOfTrees(join(store, 'trees'), workspace).join('\n'))
  mkdirSync(unpacked)
  const receiver = new Running(alpha, [process.execPath, '-e', TAR_RECEIVER], unpacked)
  await receiver.line('listening')
  const script = `echo starting; tar -c -T "$0" | zstd -q > /dev/tcp/${alpha.address}/5000`
  const sender = new Running(laptop, ['bash', '-c', script, list], workspace)
  const [start, end] = await Promise.all([sender.line('starting'), receiver.line('unpacked 0')])
  await Promise.all([sender.closed, receiver.closed])
  rmSync(unpacked, { recursive: true })
  return end.at - start.at
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'ship') throw new Error('this pair measures only shipping')
  if (command.what === 'edit') return await edit()
  const small = await upload()
  if (command.what === 'large' && !isEnlarged) {
    enlarge(workspace, filesOfTrees(join(store, 'trees'), workspace), isBrief ? 1 : 9)
    isEnlarged = true
  }
  const { ms, sender, host } = command.what === 'large' ? await upload('large.ts') : small
  const floor = await tarOfSameFiles()
  return { ms, floor, over: ms / floor, sender, host, senderOver: sender / small.sender, hostOver: host / small.host }
}

try {
  await writeFiles(app, { 'sender.ts': SENDER })
  await up(beta, workspace, '--name', 'beta', '--allow-spawn', app)
  const invitation = (await greenroom(beta, 'invite')).trim()
  for (const host of [laptop, alpha]) await greenroom(host, 'join', invitation)
  await serve(measure, new Promise(() => {}))
} finally {
  network[Symbol.dispose]()
  for (const folder of [base, bare]) rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
}
