// A program in the boot bundle, which links the installed packages into one script.
//
//   as a thread             sends the script to the loader
//   node link.mjs           puts it into the cache, however long that takes
//   node link.mjs --print   prints it, for the build
import { isMainThread, workerData } from 'node:worker_threads'
import { type LinkOrder, type LinkResult, storeResult } from './background-link.ts'
import { cacheFolders, NO_CACHE_FOLDER } from './cache-folder.ts'
import { linkedScriptName } from './installed-packages.ts'
import { type Entries, linkPackages } from './link-packages.ts'

/** The build replaces it. */
declare const ENTRIES: Entries

const bundle = import.meta.dirname

if (!isMainThread) send(workerData as LinkOrder)
else if (process.argv[2] === '--print') process.stdout.write(linkPackages(bundle, ENTRIES))
else fillCache()

function send({ port, done }: LinkOrder): void {
  port.postMessage(link(), [])
  Atomics.store(done, 0, 1)
  Atomics.notify(done, 0)
}

function link(): LinkResult {
  try {
    return { script: linkPackages(bundle, ENTRIES) }
  } catch (error) {
    return { failure: (error as Error).message }
  }
}

function fillCache(): void {
  const { writable } = cacheFolders(bundle)
  const failure = writable === undefined ? NO_CACHE_FOLDER : storeResult(writable, linkedScriptName(bundle), link())
  if (failure === undefined) return
  console.error(`greenroom: the dependencies cannot be linked: ${failure}`)
  process.exitCode = 1
}
