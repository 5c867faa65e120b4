import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { packageAround } from '../../rpc/functions/package-path.ts'

/** The paths of the shop's entry files. */
interface ShopFiles {
  readonly branch: string
  readonly localHost: string
}

/** Makes a private folder that is removed when this process exits. */
export function temporaryFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-demo-')))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}

/**
 * Writes the compiled shop into a folder, as a project that imports `greenroom`. Files inside greenroom's own package
 * are never shipped. A command that runs from a checkout's sources uses those in place, as its hosts must.
 */
export function unpackShop(folder: string): ShopFiles {
  const library = packageAround(import.meta.dirname)!.folder
  if (!import.meta.dirname.startsWith(join(library, 'dist'))) return filesIn(join(library, 'cli/demo/shop'), '.ts')
  const compiled = join(library, 'dist/cli/demo/shop')
  for (const name of readdirSync(compiled)) {
    const code = readFileSync(join(compiled, name), 'utf8')
    writeOldFile(join(folder, name), code.replace('../../../index.js', 'greenroom'))
  }
  writeOldFile(join(folder, 'package.json'), JSON.stringify({ name: 'greenroom-demo', type: 'module' }))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(library, join(folder, 'node_modules/greenroom'), 'junction')
  return filesIn(folder, '.js')
}

function filesIn(folder: string, extension: string): ShopFiles {
  return { branch: join(folder, `branch${extension}`), localHost: join(folder, `local-host${extension}`) }
}

/** Shipping warns of a file that is newer than the process. */
function writeOldFile(path: string, text: string): void {
  writeFileSync(path, text)
  utimesSync(path, 0, 0)
}
