import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { link, open, rename, rm, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { addAbortSignal, type Readable } from 'node:stream'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { readLines } from '../../kit/input/read-input.ts'
import { currentIo } from '../../kit/io.ts'
import { allWritten } from '../../kit/output/output.ts'
import { showCount, visible } from '../../kit/output/text.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import { flushFile, howToWrite, isDenied, NEW_FILE, syncDirectory } from '../../../node/files/private-files.ts'
import { currentScope, currentSignal } from '../../../node/scopes/cancel-scope.ts'
import { StoreFailed } from '../../../durable/store/store.ts'
import type { StoreOptions } from './declare.ts'
import { type Counts, MAX_EXPORT_LINE, readExport, writeExport } from './export-format.ts'
import { withStore } from './with-store.ts'

/** Writes a snapshot of the store to a new file, or to stdout. Returns the exit code. */
export async function exportEntities(file: string | undefined, options: StoreOptions['export']): Promise<number> {
  const path = file === undefined || file === '-' ? undefined : resolve(file)
  if (path !== undefined) refuseExisting(path)
  return await withStore(options, async (store, output) => {
    const counts = { entities: 0, timers: 0, receipts: 0 }
    const pages = writeExport(store.dump(), counts)
    if (path === undefined) {
      for await (const text of pages) {
        await currentScope().checkpoint()
        await output.line(text)
      }
      await allWritten()
      await currentScope().checkpoint()
      return output.note(`exported ${showCounts(counts)}`)
    }
    await writeNewFile(path, pages)
    if (output.json) await output.document({ store: store.location, file: path, ...counts })
    else await output.line(`exported ${showCounts(counts)} to ${visible(path)}`)
  })
}

/** The file gets its name only once it is complete and on the disk. */
async function writeNewFile(path: string, pages: AsyncIterable<string>): Promise<void> {
  const partial = `${path}.${randomBytes(4).toString('hex')}.partial`
  try {
    const file = await open(partial, NEW_FILE, 0o600)
    try {
      for await (const text of pages) {
        await currentScope().checkpoint()
        await file.appendFile(`${text}\n`)
      }
      await flushFile(file)
    } finally {
      await file.close()
    }
    // Unlike a rename, a link never replaces a file. Not every file system has links.
    await link(partial, path).catch(async () => {
      refuseExisting(path)
      await rename(partial, path)
    })
    await syncDirectory(dirname(path))
  } catch (error) {
    if (error instanceof GreenroomError || !isDenied(error)) throw error
    const cure = existsSync(dirname(path)) ? howToWrite(dirname(path), error) : `create ${dirname(path)}`
    throw new CommandError('NOT_WRITTEN', EXIT.failed, `${path} cannot be written (${describeError(error)}): ${cure}`)
  } finally {
    await rm(partial, { force: true })
  }
}

function refuseExisting(path: string): void {
  if (existsSync(path))
    throw new CommandError('NOT_WRITTEN', EXIT.failed, `${path} exists already: choose another name, or remove it`)
}

/** Adds an export to the store in one transaction. Returns the exit code. */
export async function importEntities(file: string, options: StoreOptions['import']): Promise<number> {
  const source = file === '-' ? 'the standard input' : resolve(file)
  const input = file === '-' ? currentIo().stdin : await openFile(source)
  const counts = { entities: 0, timers: 0, receipts: 0 }
  try {
    return await withStore({ ...options, create: true }, async (store, output) => {
      const lines = readLines(addAbortSignal(currentSignal(), input), MAX_EXPORT_LINE)
      try {
        await store.restore(readExport(lines, counts))
      } catch (error) {
        await currentScope().checkpoint()
        // After `StoreFailed` the import may have committed. After any other error it has not.
        if (error instanceof Error && !(error instanceof StoreFailed))
          error.message = `nothing was imported from ${source}: ${error.message}`
        throw error
      }
      if (output.json) await output.document({ store: store.location, ...counts })
      else await output.line(`imported ${showCounts(counts)}`)
    })
  } finally {
    input.destroy()
  }
}

async function openFile(path: string): Promise<Readable> {
  try {
    if ((await stat(path)).isDirectory()) throw new Error('it is a directory')
    return (await open(path)).createReadStream()
  } catch (error) {
    const why = `${path} cannot be read (${describeError(error)}): give a file that 'greenroom entities export' wrote`
    throw new CommandError('BAD_EXPORT', EXIT.usage, why)
  }
}

function showCounts({ entities, timers, receipts }: Counts): string {
  const first = `${entities} ${entities === 1 ? 'entity' : 'entities'}`
  return `${first}, ${showCount(timers, 'timer')} and ${showCount(receipts, 'receipt')}`
}
