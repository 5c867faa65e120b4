#!/usr/bin/env node
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { unsupportedNode } from '../node/system/node-version.ts'
import type { main as Main } from './main.ts'

/** Milliseconds between the last output and a forced exit. */
const LINGER_MS = 100

const problem = unsupportedNode()
if (problem !== undefined) {
  console.error(problem)
  process.exit(1)
}
const { main } = await start()
process.exitCode = await main(process.argv.slice(2), process)
// An abandoned dial would keep the process alive for seconds.
process.stdout.write('', () => setTimeout(() => process.exit(), LINGER_MS).unref())

/** Loads the command from the bundle if there is one, which is several times faster than loading the modules. */
async function start(): Promise<{ main: typeof Main }> {
  const boot = await bootFile()
  if (boot === undefined) return await import('./main.ts')
  const ofBundle = async (...path: string[]): Promise<unknown> =>
    await import(pathToFileURL(join(dirname(boot), ...path)).href)
  const loader = (await ofBundle('loader.mjs')) as { ownProcess(role: 'command'): void; patchedModule(): unknown }
  loader.ownProcess('command')
  if (loader.patchedModule() !== undefined) return await import('./main.ts')
  return (await ofBundle('cli', 'main.mjs')) as { main: typeof Main }
}

/** The package ships a bundle. In a source checkout, it is rebuilt when the sources change. */
async function bootFile(): Promise<string | undefined> {
  const packaged = fileURLToPath(new URL('../boot/boot.mjs', import.meta.url))
  if (existsSync(packaged)) return packaged
  const { findBootFile } = await import('../nursery/process/child-entry.ts')
  return await findBootFile()
}
