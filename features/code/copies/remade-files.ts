// Tells the written files that nobody will miss from those that may be data.
import fs from 'node:fs'
import { dirname } from 'node:path'
import { statOf } from '../cache/stored-files.ts'
import type { Copy } from './copy.ts'
import { exists } from './files.ts'

/** A larger file is not compared with the next version's, and counts as left behind. @limit Internal */
const MAX_COMPARED_BYTES = 32 * 1024 * 1024

const CACHE = /(?:^|\/)(?:node_modules\/\.(?:cache|vite)|\.next\/cache)\/|\.tsbuildinfo$/
/** Only tools write into these. `.next/standalone` is a whole application. */
const TOOL_FOLDER = /^(?:.*\/)?\.(?:cache|next(?!\/standalone)|nuxt|svelte-kit|turbo|parcel-cache|prisma)(?=\/)/
/** Compiled programs also keep data beside their code, so only code counts here. */
const COMPILED = /(?:^|\/)(?:dist|build|out|generated|\.output)\/.*\.(?:[cm]?js|d\.[cm]?ts|map|css)$/

/** Whether a path from the project's root is a cache, or build output whose folder the next copy has too. */
export function isRemade(path: string, next: Copy | undefined): boolean {
  if (CACHE.test(path)) return true
  const folder = TOOL_FOLDER.exec(path)?.[0] ?? (COMPILED.test(path) ? dirname(path) : undefined)
  return folder !== undefined && next !== undefined && exists(next.inRoot(folder))
}

export function haveSameContent(one: string, other: string): boolean {
  const [a, b] = [statOf(one), statOf(other)]
  if (a === undefined || a.size !== b?.size || a.size > MAX_COMPARED_BYTES) return false
  if (a.isSymbolicLink() && b.isSymbolicLink()) return fs.readlinkSync(one) === fs.readlinkSync(other)
  return a.isFile() && b.isFile() && fs.readFileSync(one).equals(fs.readFileSync(other))
}
