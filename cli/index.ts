#!/usr/bin/env node
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { unsupportedNode } from '../node/system/node-version.ts'
import type { main as Main } from './main.ts'

/** Milliseconds that what still runs has to end by itself when all is printed. */
const LINGER_MS = 100

const problem = unsupportedNode()
if (problem !== undefined) {
  console.error(problem)
  process.exit(1)
}
const { main } = await start()
process.exitCode = await main(process.argv.slice(2))
// a connection that was given up would keep the process for seconds
process.stdout.write('', () => setTimeout(() => process.exit(), LINGER_MS).unref())

/** From the bundle, which loads several times faster than the modules one by one, when there is one. */
async function start(): Promise<{ main: typeof Main }> {
  const boot = await bootFile()
  if (boot === undefined) return await import('./main.ts')
  const ofBundle = async (...path: string[]): Promise<unknown> =>
    await import(pathToFileURL(join(dirname(boot), ...path)).href)
  await ofBundle('keep-compiled.mjs')
  return (await ofBundle('cli', 'main.mjs')) as { main: typeof Main }
}

/** The package has a bundle; from sources it is made when they have changed, as for children. */
async function bootFile(): Promise<string | undefined> {
  const packaged = fileURLToPath(new URL('../boot/boot.mjs', import.meta.url))
  if (existsSync(packaged)) {
    const { whyNotBundle } = await import('../nursery/process/bundle-versions.ts')
    return whyNotBundle(dirname(packaged)) === undefined ? packaged : undefined
  }
  const { findBootFile } = await import('../nursery/process/child-entry.ts')
  return await findBootFile()
}
