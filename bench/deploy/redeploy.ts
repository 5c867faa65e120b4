// Compares the CPU time of a deploy in which one file has changed with that of the first. It needs Linux.
//
//   node bench/deploy/redeploy.ts [files] [rounds]
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { unusedPort, WebHost } from '../../test/package/support/web-host.ts'
import { median } from '../timing/statistics.ts'

const TARGET = 0.4
const FOLDERS = 50
const MS_PER_TICK = 10

const files = Number(process.argv[2] ?? 2_000)
const rounds = Number(process.argv[3] ?? 3)
await using host = await WebHost.start()
const port = await unusedPort()
const sources = join(host.project, 'src')
let editions = 0

const samples: Record<'empty' | 'first' | 'again', number>[] = []
for (let round = 0; round < rounds; round++) {
  rmSync(sources, { recursive: true, force: true })
  // This retires the last round's copy, or fills the compile cache.
  await deploy()
  const empty = await deploy()
  writeSources(round)
  const first = await deploy()
  samples.push({ empty, first, again: await deploy() })
}

const ratio = median(samples.map(({ first, again }) => again / first))
console.log(`without these files    ${median(samples.map(({ empty }) => empty))} ms`)
console.log(`first, ${String(files).padEnd(6)} files    ${median(samples.map(({ first }) => first))} ms`)
console.log(`one file has changed   ${median(samples.map(({ again }) => again))} ms`)
console.log(
  `over the first         ${ratio.toFixed(2)}, target at most ${TARGET}: ${ratio <= TARGET ? 'met' : 'MISSED'}`,
)

/** Modules of 100 lines, which neither the command nor the host has seen. */
function writeSources(round: number): void {
  for (let file = 0; file < files; file++) {
    const folder = join(sources, String(file % FOLDERS))
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, `f${file}.js`), `export const n${round} = ${file}\n`.repeat(100))
  }
}

/** Changes the server's file, and deploys. Returns the CPU time of the command and the host's root, in milliseconds. */
async function deploy(): Promise<number> {
  const used = (): number => cpuOf(process.pid).children + cpuOf(host.pid).own
  const before = used()
  editions += 1
  await host.deploy(`edition ${editions}`, port)
  return used() - before
}

/** `children` counts those that have ended. */
function cpuOf(pid: number): Record<'own' | 'children', number> {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ').map(Number)
  const msAt = (user: number): number => (fields[user]! + fields[user + 1]!) * MS_PER_TICK
  return { own: msAt(11), children: msAt(13) }
}
