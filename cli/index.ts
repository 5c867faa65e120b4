#!/usr/bin/env node
import { unsupportedNode } from '../node/system/node-version.ts'
import type { main as Main } from './main.ts'

/** Milliseconds between the last output and a forced exit. */
const LINGER_MS = 100

const problem = unsupportedNode()
if (problem !== undefined) {
  console.error(problem)
  process.exit(1)
}
// An import would evaluate every export, which makes `node:fs` load its streams and promises.
const { existsSync } = process.getBuiltinModule('node:fs')
const { dirname, join } = process.getBuiltinModule('node:path')
const { fileURLToPath, pathToFileURL } = process.getBuiltinModule('node:url')
const args = process.argv.slice(2)
process.exitCode = (await answerQuickly()) ?? (await (await start()).main(args, process))
// An abandoned dial would keep the process alive for seconds.
process.stdout.write('', () => setTimeout(() => process.exit(), LINGER_MS).unref())

/** The package has help and completion without the library. Returns the exit code, or undefined if it has done nothing. */
async function answerQuickly(): Promise<number | undefined> {
  const url = new URL('../boot/quick/index.mjs', import.meta.url)
  if (!existsSync(url)) return undefined
  const quick = (await import(url.href)) as { answer(args: readonly string[]): Promise<number | undefined> }
  return await quick.answer(args)
}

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
