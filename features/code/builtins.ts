import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, orElse, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { Platform } from './format/manifest.ts'

/** A version's manifests: that of packages, if there is one, and then that of own files. */
const ids = option.list(option.string(64), 2)

/** Parts of a manifest that the host has in an older one, which is its `base`. */
export interface KnownParts {
  readonly base: string
  readonly runs: readonly (readonly [firstPart: number, parts: number, offsetInBase: number])[]
}

export interface CodeOffer {
  readonly platform: Platform
  /** The host's versions of Node and greenroom. */
  readonly node: string
  readonly greenroom: string
  /** The ids whose trees are absent or damaged. */
  readonly missing: readonly string[]
  readonly known?: KnownParts | undefined
}

export interface CodePlan {
  /** Names the upload in `codePut`. */
  readonly id: number
  /** A bit for each file of the manifests that were sent, lowest first. It is set if the host needs that file. */
  readonly missing: Uint8Array
}

/**
 * Returns the host's platform, and which of a version's manifests it lacks. `parts` has digests of the last manifest's
 * parts, so that the host can say which of them it has. See [shipped code](code-format.md#transfer).
 */
export const CODE_OFFER = defineBuiltin({
  name: 'codeOffer',
  needs: 'code',
  args: [
    ['ids', ids],
    ['parts?', orElse(option.string(1024 * 1024), '')],
  ],
  result: returns<CodeOffer>(),
})

/** Takes the missing manifests, compressed, and checks them. Returns the files that the host lacks. */
export const CODE_PLAN = defineBuiltin({
  name: 'codePlan',
  needs: 'code',
  args: [
    ['ids', ids],
    ['manifests', unchecked<readonly (Uint8Array | null)[]>()],
    ['base?', orElse(option.string(64))],
  ],
  result: returns<CodePlan>(),
})

/** Reserves room, takes a plan's files as one zstd stream, and stores the version. Yields the bytes unpacked so far. */
export const CODE_PUT = defineBuiltin({
  name: 'codePut',
  kind: 'stream',
  needs: 'code',
  args: [
    ['id', option.integer(1, Number.MAX_SAFE_INTEGER)],
    ['stream', unchecked<AsyncIterable<Uint8Array>>()],
  ],
  result: returns<number>(),
})
