// The development packages that a compiler in the start script loads, although it does not depend on them.
import { basename } from 'node:path'
import { pace } from '../pace.ts'
import { packageNameOf } from '../resolver.ts'
import type { Pinned, Snapshot } from '../snapshot.ts'
import { textOf } from '../sources.ts'
import type { Tool } from './start-needs.ts'

const TYPE_CHECKERS = new Set(['typescript', '@typescript/native-preview', 'ts-node', 'ts-node-dev', '@nestjs/cli'])
/** Their plugins and presets can be any package, under a shortened name. */
const BUNDLERS = /^(webpack(-cli)?|rollup|parcel|tsup|tsdown|gulp|grunt|@babel\/(cli|node|register))$/
const TYPE_SUPPORT = /^(typescript|tslib|@types\/.+|@tsconfig\/.+)$/
const COMPILER_SETTINGS = /^(tsconfig.*|nest-cli|nodemon)\.json$/
/** What a word in a compiler's arguments or settings switches on. */
const BUILDERS: Readonly<Record<string, readonly string[]>> = {
  swc: ['@swc/core', '@swc/cli', '@swc/helpers'],
  webpack: ['ts-loader', 'swc-loader'],
}

/** @param development the names to choose from @param files the own files that are sent */
export async function compilerNeedsOf(
  tools: readonly Tool[],
  development: readonly string[],
  files: ReadonlyMap<string, Pinned>,
  snapshot: Snapshot,
): Promise<readonly string[]> {
  if (tools.some(isBundler)) return development
  const checkers = tools.filter(checksTypes)
  if (checkers.length === 0) return []
  const named = await quotedNamesIn(files, snapshot)
  for (const { name, args } of checkers) {
    if (name === 'nodemon') named.add('ts-node')
    for (const word of args) named.add(word.replace(/^--/, ''))
  }
  const builders = Object.entries(BUILDERS).flatMap(([word, names]) => (named.has(word) ? names : []))
  return development.filter((name) => TYPE_SUPPORT.test(name) || named.has(name) || builders.includes(name))
}

function isBundler({ name, args: [first] }: Tool): boolean {
  return BUNDLERS.test(name) || (!TYPE_CHECKERS.has(name) && name !== 'serve' && (first === 'build' || first === 'dev'))
}

/** Unless it is told otherwise, nodemon gives a TypeScript file to ts-node. */
function checksTypes({ name, args }: Tool): boolean {
  if (name !== 'nodemon') return TYPE_CHECKERS.has(name)
  return !args.includes('--exec') && !args.some((word) => /\.[cm]?js$/.test(word))
}

/** Any string counts, so this finds imports of types, `/// <reference>`, `types` and plugins alike. */
async function quotedNamesIn(files: ReadonlyMap<string, Pinned>, snapshot: Snapshot): Promise<Set<string>> {
  const names = new Set<string>()
  for (const [file, pinned] of files) {
    if (!/\.[cm]?tsx?$/.test(file) && !COMPILER_SETTINGS.test(basename(file))) continue
    await pace()
    for (const [quoted] of textOf(pinned, snapshot).matchAll(/(?<=['"])[@\w][\w./-]*/g))
      names.add(packageNameOf(quoted))
  }
  return names
}
