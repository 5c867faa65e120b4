import { createHash } from 'node:crypto'

export const INVITATION_PREFIX = 'greenroom:'
/** Length of an invitation. @limit Internal */
export const MAX_INVITATION_CHARACTERS = 8 * 1024

const CHECK_BYTES = 4
/** The prefix, except in the address of a host of that name, such as `greenroom:4001`. */
const START = /greenroom:(?!\d{1,5}(?![\w-]))/

/** The line that carries the bytes of an invitation, with their checksum. */
export function invitationLine(body: Uint8Array): string {
  return INVITATION_PREFIX + Buffer.concat([checkOf(body), body]).toString('base64url')
}

/** Whether a text is meant to hold an invitation, whole or not. */
export function isInvitation(text: string): boolean {
  return START.test(text)
}

/**
 * The bytes of the first whole invitation in a text. It may be quoted, wrapped over several lines, or stand in a mail or a JSON
 * document: the checksum tells where it ends.
 */
export function findInvitation(text: string): Uint8Array | undefined {
  for (const candidate of text.split(INVITATION_PREFIX).slice(1)) {
    let encoded = ''
    for (const [piece] of candidate.matchAll(/[\w-]+/g)) {
      encoded += piece
      if (INVITATION_PREFIX.length + encoded.length > MAX_INVITATION_CHARACTERS) break
      // 'base64' reads both alphabets, also in greenroom/web.
      const bytes = Buffer.from(encoded, 'base64')
      const body = bytes.subarray(CHECK_BYTES)
      if (body.byteLength > 0 && checkOf(body).equals(bytes.subarray(0, CHECK_BYTES))) return body
    }
  }
  return undefined
}

function checkOf(body: Uint8Array): Buffer {
  return createHash('sha256').update(body).digest().subarray(0, CHECK_BYTES)
}
