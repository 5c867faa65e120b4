// Compresses and checksums a folder on a pool. The result is the same if a host is killed midway.
//   node examples/compress.ts docs out                                on this machine's cores
//   node examples/compress.ts host --listen /ip4/0.0.0.0/tcp/4001     on each host; omit --listen on one machine
//   node examples/compress.ts docs out --on host                      on all of those hosts
// To verify it: cd out && gunzip -r . && sha256sum -c SHA256SUMS
import { createHash } from 'node:crypto'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import { expose, openPool, type Pool, run, sleep } from 'greenroom'

interface Entry {
  readonly name: string
  readonly bytes: Uint8Array
}

/** Runs in the workers. It touches no disk, so hosts need no shared folder and a second run does no harm. */
export function compress({ name, bytes }: Entry): Entry & { readonly sha256: string } {
  return { name, bytes: gzipSync(bytes, { level: 9 }), sha256: createHash('sha256').update(bytes).digest('hex') }
}
const compressing = expose(import.meta, { compress })

async function compressFolder(pool: Pool, from: string, to: string): Promise<void> {
  const names = (await readdir(from, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => relative(from, join(entry.parentPath, entry.name)))
    .toSorted()
  // The pool asks for files only as fast as the workers take them. Each is sent whole, so it must fit in one call.
  async function* entries(): AsyncGenerator<Entry> {
    for (const name of names) yield { name, bytes: await readFile(join(from, name)) }
  }
  const results = pool.map(compress, entries(), {
    retry: 'idempotent',
    onProgress: ({ done }) => showProgress(done, names.length, pool),
  })
  let sums = ''
  for await (const { name, bytes, sha256 } of results) {
    await save(join(to, `${name}.gz`), bytes)
    sums += `${sha256}  ${name}\n`
  }
  await save(join(to, 'SHA256SUMS'), sums)
  console.log(`compressed ${names.length} files into ${to}`)
}

async function save(path: string, data: Uint8Array | string): Promise<void> {
  await mkdir(dirname(path), { recursive: true })
  await writeFile(path, data)
}

/** Redraws one line in a terminal. Under a pipe, prints a line whenever the bar grows. */
function showProgress(done: number, total: number, { workers }: Pool): void {
  const bar = (files: number): string => '#'.repeat(Math.floor((30 * files) / total)).padEnd(30, '.')
  const hosts = new Set(workers.map(({ hostingRoot }) => hostingRoot?.id)).size
  const line = `[${bar(done)}] ${done}/${total} files, workers: ${workers.length}, hosts: ${hosts}`
  if (process.stdout.isTTY) process.stdout.write(`\u001B[K${line}${done < total ? '\r' : '\n'}`)
  else if (bar(done) !== bar(done - 1)) console.log(line)
}

/** Stays in the mesh, as `greenroom up --allow-spawn` does. */
async function host(): Promise<never> {
  console.log('waiting for work')
  for (;;) await sleep(60_000)
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      mesh: { type: 'string', default: 'compress' },
      listen: { type: 'string', multiple: true },
      on: { type: 'string' },
    },
  })
  const [from, to] = positionals
  const { mesh, listen, on } = values
  const lan = listen === undefined ? {} : ({ listen, profile: 'lan' } as const)
  if (from !== undefined && to !== undefined) {
    const options = { name: 'compressor', modules: [compressing], ...(on === undefined ? {} : { on }) }
    await run(() => openPool(options, (pool) => compressFolder(pool, from, to)), { mesh, name: 'compress', ...lan })
  } else if (from === 'host')
    await run(host, { mesh, name: 'host', allowSpawn: { directory: import.meta.dirname }, ...lan })
  else {
    console.error('usage: compress.ts FOLDER OUTPUT [--on host], or compress.ts host')
    process.exitCode = 2
  }
}
