// The files that record.ts has written.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isSince } from '../fixtures/era.ts'

const FOLDER = fileURLToPath(new URL('../releases/', import.meta.url))

export function releasesSince(first: string): string[] {
  return readdirSync(FOLDER).filter((release) => isSince(release, first))
}

export function recordingPath(release: string, name: string): string {
  return join(FOLDER, release, name)
}

export function readRecording(release: string, name: string): string {
  return readFileSync(recordingPath(release, name), 'utf8')
}
