// The programs and files that the benchmark adds to the workspace.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** Starts an actor of a file on a host and calls it. Prints the bytes on its link meanwhile, and its peak memory. */
export const SENDER = `import { readFileSync } from 'node:fs'
import { openNursery, run, sleep, waitForActor } from 'greenroom'

const [on, file] = process.argv.slice(2)
const { images } = await import('./' + file)
function linkBytes() {
  const counters = /eth0: *(.*)/.exec(readFileSync('/proc/net/dev', 'latin1'))[1].split(/ +/)
  return Number(counters[0]) + Number(counters[8])
}
await run(() => openNursery(async (nursery) => {
  await waitForActor(on)
  await sleep(1_000)
  const before = linkBytes()
  console.log('starting')
  const actor = await nursery.startActor('images', { modules: [images], on })
  const { size } = await actor.call(images.namespace + '#logo', 64, '')
  console.log(JSON.stringify({ size, bytes: linkBytes() - before, mb: process.resourceUsage().maxRSS / 1_024 }))
  nursery.cancel()
}))
`

/** Gives one connection to `zstd | tar`, so that no byte passes through Node. */
export const TAR_RECEIVER = `const server = net.createServer({ pauseOnConnect: true }, (socket) =>
  child_process.spawn('sh', ['-c', 'zstd -dq | tar -x'], { stdio: [socket, 1, 2] }).on('exit', (code) => {
    console.log('unpacked ' + code)
    process.exit()
  }),
).listen(5000, () => console.log('listening'))`

/** The paths in the project of the files in a store's trees. */
export function filesOfTrees(trees: string, project: string): string[] {
  const below = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? below(join(folder, entry.name)) : entry.isFile() ? [join(folder, entry.name)] : [],
    )
  return readdirSync(trees)
    .flatMap((tree) => below(join(trees, tree)).map((file) => relative(join(trees, tree), file)))
    .filter((path) => existsSync(join(project, path)))
}

/** Adds `large.ts`, which also imports packages that each hold a copy of these files. No two copies are equal. */
export function enlarge(project: string, files: readonly string[], copies: number): void {
  const names = Array.from({ length: copies }, (_, i) => `copy${i + 1}`)
  for (const name of names) {
    const write = (path: string, content: string | Buffer): void => {
      const file = join(project, 'node_modules', name, path)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, content)
    }
    write('package.json', JSON.stringify({ name, version: '1.0.0' }))
    write('index.js', '')
    for (const path of files)
      write(
        path.replaceAll('node_modules', 'vendor'),
        Buffer.concat([Buffer.from(name), readFileSync(join(project, path))]),
      )
  }
  const imports = names.map((name) => `import '${name}'\n`).join('')
  const module = `import { expose } from 'greenroom'\nimport { logo } from './images.ts'\n\nexport const images = expose(import.meta, { logo })\n`
  writeFileSync(join(project, 'app/large.ts'), imports + module)
}
