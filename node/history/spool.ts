import { createHash } from 'node:crypto'
import { closeSync, fstatSync, openSync, statSync, writeSync } from 'node:fs'

/** All processes of a host append to this file. */
export const SPOOL_FILE = 'spool'
/** The spool has this name while a root moves its entries to the signed log. */
export const SEALING_FILE = 'sealing'
/** An empty file that marks lost entries. A full disk usually still has room for it. */
export const LOST_FILE = 'lost'

/** Entries that wait to be sealed. Further ones are lost, and show as a gap. @limit Internal */
export const MAX_SPOOL_BYTES = 8 * 1024 * 1024
const MAX_ATTEMPTS = 4

export function spoolChecksum(json: string): string {
  return createHash('sha256').update(json).digest('hex').slice(0, 8)
}

/**
 * Appends one entry. The write is synchronous, so the entry survives a kill of this process.
 *
 * @throws Error when the disk or the spool is full, or the file cannot be written
 */
export function appendToSpool(path: string, json: string, maxBytes = MAX_SPOOL_BYTES): void {
  // The first line break ends whatever a killed writer has left.
  const record = `\n${spoolChecksum(json)} ${json}\n`
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const file = openSync(path, 'a', 0o600)
    try {
      const { size, ino } = fstatSync(file, { bigint: true })
      if (size >= maxBytes)
        throw new Error(`the history spool is full (${maxBytes} bytes): no root is moving it to the log`)
      if (writeSync(file, record) < Buffer.byteLength(record)) throw new Error('the disk is full')
      // If a root took the file meanwhile, it may have missed the entry. Readers drop a duplicate.
      if (statSync(path, { bigint: true, throwIfNoEntry: false })?.ino === ino) return
    } finally {
      closeSync(file)
    }
  }
  throw new Error(`${path} keeps being replaced`)
}
