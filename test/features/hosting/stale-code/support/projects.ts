import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { onTestFinished } from 'vitest'
import type { ExposedModule } from '../../../../../index.ts'
import { redirectLogs } from '../../../../../node/actor/log.ts'

/** Text by path. */
export type Files = Readonly<Record<string, string>>

export const LIBRARY = new URL('../../../../../index.ts', import.meta.url).href

let made = 0

export function write(folder: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}

/** A folder that is removed after the test. */
function folderWith(files: Files): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom stalé ')))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  write(folder, files)
  return folder
}

/** A package `shop` whose module imports a file of its own, the package `prices` and the installed package `zoo`. */
export function shopFiles(library = LIBRARY): Files {
  return {
    'package.json': '{ "name": "shop", "type": "module" }',
    'shop.js': [
      `import { expose } from '${library}'`,
      "import { base } from 'prices'",
      "import 'zoo'",
      "import { tax } from './lib/tax.js'",
      'export const price = () => base + tax',
      `export const shop = expose(import.meta, { price }, 'shop${++made}')\n`,
    ].join('\n'),
    'lib/tax.js': '// Zoë\nexport const tax = 2\n',
    'prices/package.json': '{ "name": "prices", "type": "module", "exports": "./index.js" }',
    'prices/index.js': 'export const base = 18\n',
    'node_modules/zoo/index.js': '',
  }
}

/** One machine's copy of the shop, with `prices` as a workspace sibling. */
export function checkOut(files: Files): string {
  const folder = folderWith(files)
  symlinkSync(join(folder, 'prices'), join(folder, 'node_modules/prices'), 'junction')
  return folder
}

/** A folder in which the shop and `prices` are installed packages. */
export function install(files: Files): string {
  const pathOf = (path: string): string =>
    path.startsWith('node_modules/') ? path : `node_modules/${path.startsWith('prices/') ? '' : 'shop/'}${path}`
  return folderWith(Object.fromEntries(Object.entries(files).map(([path, text]) => [pathOf(path), text])))
}

export async function importShop(folder: string): Promise<{ shop: ExposedModule; price: () => number }> {
  return await import(pathToFileURL(join(folder, 'shop.js')).href)
}

/** The lines that this process logs during the test. */
export function captureLog(): string[] {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => void lines.push(line)))
  return lines
}
