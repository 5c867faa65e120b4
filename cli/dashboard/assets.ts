import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** The static files by their path in a request. No other file is ever served. */
export const ASSETS: ReadonlyMap<string, { readonly file: string; readonly type: string }> = new Map([
  ['/', { file: 'index.html', type: 'text/html' }],
  ['/page.js', { file: 'page.js', type: 'text/javascript' }],
  ['/page.css', { file: 'page.css', type: 'text/css' }],
  ['/icon.svg', { file: 'icon.svg', type: 'image/svg+xml' }],
])

/** The exports of scripts/dashboard-page.ts. */
interface PageBuilder {
  buildDashboardPage(): Promise<Map<string, string>>
}

/** The contents of the static files by name. The package ships them; a source checkout builds them now. */
export async function loadAssets(): Promise<Map<string, string>> {
  // This module's depth differs between the sources, dist/ and the bundles.
  let root = import.meta.dirname
  while (!existsSync(join(root, 'package.json')) && dirname(root) !== root) root = dirname(root)
  const script = join(root, 'scripts', 'dashboard-page.ts')
  if (existsSync(script)) return await ((await import(pathToFileURL(script).href)) as PageBuilder).buildDashboardPage()
  const files = new Map<string, string>()
  for (const { file } of ASSETS.values())
    files.set(file, await readFile(join(root, 'dist/boot/dashboard', file), 'utf8'))
  return files
}
