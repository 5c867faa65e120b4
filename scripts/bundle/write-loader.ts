import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'rolldown'
import { findPackage, folderOf, type Header } from '../../startup/bundle/installed-packages.ts'
import { LOADER } from './library-chunks.ts'
import { licenceNotices } from './licence-notices.ts'
import type { Entries } from '../../startup/bundle/link-packages.ts'

/** Writes the bundle's loader and linker, the packages as they are installed now, and their licences. */
export async function writeLoader(to: string, entries: Entries): Promise<void> {
  const linker = join(to, 'link.mjs')
  const define = { ENTRIES: JSON.stringify(entries), LINKER_HASH: '""' }
  // The linker names its cache file by this hash too, so it is written twice.
  await write('link.ts', linker, define)
  define.LINKER_HASH = JSON.stringify(createHash('sha256').update(readFileSync(linker)).digest('hex'))
  await write('link.ts', linker, define)
  await write('loader.ts', join(to, LOADER), define)
  const script = execFileSync(process.execPath, [linker, '--print'], { encoding: 'latin1', maxBuffer: Infinity })
  writeFileSync(join(to, 'packages.js'), script)
  const { packages } = JSON.parse(script.slice(2, script.indexOf('\n'))) as Header
  const folders = packages.map((_, index) => folderOf(realpathSync(to), packages, index)).slice(1)
  writeFileSync(
    join(to, 'THIRD-PARTY-LICENSES.txt'),
    licenceNotices([...folders, ...['acorn', 'commander'].map((name) => findPackage(import.meta.dirname, name)!)]),
  )
}

async function write(source: string, file: string, define: Record<string, string>): Promise<void> {
  const input = join(import.meta.dirname, '../../startup/bundle', source)
  await build({ input, platform: 'node', transform: { define }, output: { file, comments: false } })
}
