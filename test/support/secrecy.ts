import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'

/** This many consecutive bytes of a secret count as a leak. */
const PART = 8

/** Returns the encodings in which a secret, or a part of it, might leak. */
export function formsOf(secret: Buffer): string[] {
  const whole = [secret.toString('latin1'), secret.toString('base64'), secret.toString('base64url')]
  const parts = Array.from({ length: secret.length / PART }, (_, i) => secret.subarray(i * PART, (i + 1) * PART))
  return [
    ...whole.map((text) => text.replace(/=+$/, '')),
    ...parts.flatMap((part) => [
      part.toString('hex'),
      inspect(part).slice('<Buffer '.length, -1),
      [...part].join(', '),
      [...part].join(','),
    ]),
  ]
}

/** Splits an invitation into fragments to search for. */
export function partsOf(invitation: string): string[] {
  const inside = invitation.trim().slice('greenroom:'.length)
  return Array.from({ length: Math.floor(inside.length / 24) }, (_, i) => inside.slice(i * 24, (i + 1) * 24))
}

/** @throws Error naming the place and encoding of a leaked secret */
export function expectKept(secrets: readonly string[], places: ReadonlyMap<string, string>): void {
  for (const [place, text] of places)
    for (const [i, secret] of secrets.entries())
      if (text.includes(secret)) throw new Error(`${place} has form ${i} of what is secret: ${around(text, secret)}`)
}

/** Reads the command lines or environments of processes from /proc. */
export function shownOf(pids: readonly number[], files: readonly ('cmdline' | 'environ')[]): Map<string, string> {
  const shown = new Map<string, string>()
  for (const pid of pids)
    for (const file of files) {
      try {
        shown.set(`/proc/${pid}/${file}`, readFileSync(`/proc/${pid}/${file}`, 'latin1'))
      } catch {
        // The process has exited.
      }
    }
  return shown
}

/** Lists the mode and path of each entry under `directory` whose mode is not 0700 (folders) or 0600 (files). */
export function openToOthers(directory: string): string[] {
  const all = [
    directory,
    ...readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name)),
  ]
  return all.flatMap((path) => {
    // A running peer renames its temporary files.
    const stat = statSync(path, { throwIfNoEntry: false })
    if (stat === undefined) return []
    const mode = stat.mode & 0o777
    return mode === (stat.isDirectory() ? 0o700 : 0o600) ? [] : [`${mode.toString(8)} ${path}`]
  })
}

function around(text: string, found: string): string {
  const at = text.indexOf(found)
  return JSON.stringify(text.slice(Math.max(0, at - 80), at + found.length + 20))
}
