// Compares the first start in a new container, with and without `greenroom warm` in the image. It needs Linux.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { execute, newProject } from '../../test/support/installed.ts'

const ROUNDS = 5
/** A cold start goes on linking and caching after it is up. */
const SETTLE_MS = 4_000
const TICK_MS = 10
const COMMAND = 'node_modules/greenroom/dist/cli/index.js'
const PEER = `import { joinMesh } from 'greenroom'
await joinMesh({ mesh: 'shop', listen: [':0'], metrics: ':0', profile: 'lan' })
console.log('up')`
const SUBJECTS = [
  { name: 'embedded peer', args: ['peer.js'], target: 0.3 },
  { name: 'host', args: [COMMAND, 'up', '--port', '0', '--metrics', ':0', '--allow-code'], target: 0.45 },
]

const project = await newProject()
const cache = join(project, 'node_modules/.cache')
const warmed = join(project, 'warmed')
try {
  await buildImage()
  for (const { name, args, target } of SUBJECTS) {
    const pairs: [cold: number, warm: number][] = []
    for (let round = 0; round < ROUNDS; round++) pairs.push([await startMs(args), await startMs(args, warmed)])
    const [cold, warm] = pairs.toSorted((a, b) => a[1] / a[0] - b[1] / b[0])[ROUNDS >> 1]!
    console.log(`${name}: ${warm} ms of CPU against ${cold} ms, ${(warm / cold).toFixed(2)} (at most ${target})`)
  }
} finally {
  rmSync(project, { recursive: true, force: true })
}

/** npm soon installs a newer dependency than the package has linked. */
async function buildImage(): Promise<void> {
  const file = join(project, 'node_modules/libp2p/package.json')
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), version: '99.0.0' }))
  writeFileSync(join(project, 'peer.js'), PEER)
  await execute(process.execPath, [COMMAND, 'warm'], project)
  cpSync(cache, warmed, { recursive: true })
  // The files of an unpacked layer have new inodes, so no stamp fits them.
  for (const stamp of globSync(join(warmed, '*/*.stamp'))) rmSync(stamp)
}

/** The CPU time of a start with these caches, or with none. */
async function startMs(args: readonly string[], caches?: string): Promise<number> {
  rmSync(cache, { recursive: true, force: true })
  if (caches !== undefined) cpSync(caches, cache, { recursive: true })
  const home = mkdtempSync(join(project, 'home-'))
  const env = { PATH: process.env['PATH'], XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home }
  const child = spawn(process.execPath, args, { cwd: project, env, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  try {
    await Promise.race([once(child.stdout, 'data'), exited])
    await delay(SETTLE_MS)
    const stat = readFileSync(`/proc/${child.pid}/stat`, 'utf8')
    const [user, system] = stat.split(') ')[1]!.split(' ').slice(11, 13)
    return (Number(user) + Number(system)) * TICK_MS
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}
