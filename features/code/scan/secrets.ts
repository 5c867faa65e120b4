import { realpathSync } from 'node:fs'
import { dirname, sep } from 'node:path'
import { meshStateDirectory } from '../../../discovery/admission/mesh-paths.ts'
import { isFile, placeOf } from './resolver.ts'

const SECRET_NAMES = [
  /\/\.env[^/]*$/,
  /\/(\.npmrc|\.yarnrc\.yml|[._]netrc|\.pgpass|\.pypirc|\.git-credentials|\.dev\.vars)$/,
  /\/id_(rsa|dsa|ecdsa|ed25519)(?![^/]*\.pub$)[^/]*$/,
  /\.(env|pem|key|p8|p12|pfx|ppk|jks|keystore)$/,
  /\/\.(ssh|aws|gnupg|kube|docker)\/[^/]+$/,
]

/** The header must be followed by a body, also in a string literal: code that only parses keys is no secret. */
const PRIVATE_KEY = /PRIVATE KEY( BLOCK)?-----([\s"'`+,]|\\[rn]){0,64}([\w+/]{32}|Proc-Type:|Version:|Comment:)/

/** More than the longest match of {@link PRIVATE_KEY}, in bytes of UTF-16. */
const OVERLAP = 512

/** Whether a file has a name that secrets usually have, or is one of a mesh's own. */
export function hasSecretName(file: string): boolean {
  const path = file.replaceAll(sep, '/').toLowerCase()
  return dirname(file) === meshStateDirectory() || SECRET_NAMES.some((name) => name.test(path))
}

/**
 * Whether a file stays on this machine as a secret. Naming it in `greenroom.include` sends it anyway.
 *
 * @param named the paths that `greenroom.include` names
 * @param holdsKey whether its content has a private key
 */
export function isSecret(file: string, named: ReadonlySet<string>, holdsKey: boolean): boolean {
  return (holdsKey || hasSecretName(file)) && !named.has(file)
}

/** Whether a link with a harmless name leads to a secret. Naming such a link does not allow the secret. */
export function hidesSecret(link: string, real: string): boolean {
  return !hasSecretName(link) && hasSecretName(real)
}

/** The paths under which a scan meets these files. One that is no file, such as a pipe, cannot be sent anyway. */
export function realPathsOf(secrets: readonly string[]): Set<string> {
  return new Set(secrets.filter(isFile).flatMap((file) => [placeOf(file), realpathSync.native(file)]))
}

/** Looks for a private key in the pieces of one file. */
export class KeyFinder {
  found = false
  #tail = Buffer.alloc(0)

  update(piece: Buffer): void {
    this.found ||= holdsKey(Buffer.concat([this.#tail, piece.subarray(0, OVERLAP)])) || holdsKey(piece)
    this.#tail = Buffer.from(piece.subarray(-OVERLAP))
  }
}

function holdsKey(bytes: Buffer): boolean {
  if (!bytes.includes('KEY') && !bytes.includes('K\0E\0Y')) return false
  return PRIVATE_KEY.test(bytes.toString('latin1').replaceAll('\0', ''))
}
