import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { decodeLoosely } from '../../node/input/decode-text.ts'
import { splitList } from '../../node/input/unquote.ts'
import { shortageOf } from '../../node/system/shortage.ts'

/** The value of `packages` in pnpm-workspace.yaml: a list in brackets, or the lines below it. */
const PNPM_PACKAGES = /^packages:(?:\s*\[([^\]]*)\]|((?:[ \t]*\n|[ \t-].*\n)*))/m

/**
 * The folder of the workspace with this package name, if `root` is the root of a monorepo. pnpm and Yarn's Plug'n'Play
 * do not link workspaces into the root's node_modules.
 */
export function workspaceFolder(root: string, name: string): string | undefined {
  const patterns = patternsOf(root).map((pattern) => `${pattern.replace(/\/+$/, '')}/package.json`)
  const find = (globs: string[]): string[] =>
    globSync(globs, { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
  const excluded = new Set(find(patterns.flatMap((pattern) => (pattern.startsWith('!') ? pattern.slice(1) : []))))
  const manifest = find(patterns.filter((pattern) => !pattern.startsWith('!')))
    .toSorted()
    .find((file) => !excluded.has(file) && readManifest(join(root, file)).name === name)
  return manifest === undefined ? undefined : join(root, dirname(manifest))
}

function patternsOf(root: string): string[] {
  const { workspaces } = readManifest(join(root, 'package.json'))
  const declared: unknown = Array.isArray(workspaces) ? workspaces : workspaces?.packages
  const yaml = readText(join(root, 'pnpm-workspace.yaml')).replaceAll(/(?:^|[ \t])#.*|\r/gm, '')
  const [, inBrackets, lines = ''] = PNPM_PACKAGES.exec(`${yaml}\n`) ?? []
  return [
    ...(Array.isArray(declared) ? declared.filter((pattern) => typeof pattern === 'string') : []),
    ...splitList(`\n${inBrackets ?? lines.replaceAll(/^\s*-/gm, '\n')},`),
  ]
}

interface Manifest {
  readonly name?: unknown
  readonly workspaces?: { readonly packages?: unknown } | null
}

/** One broken package.json must not hide the other workspaces. */
function readManifest(file: string): Manifest {
  const text = readText(file)
  try {
    return (JSON.parse(text) as Manifest | null) ?? {}
  } catch {
    return {}
  }
}

function readText(file: string): string {
  try {
    return decodeLoosely(readFileSync(file))
  } catch (error) {
    // That does not say that the file is missing.
    if (shortageOf(error) !== undefined) throw error
    return ''
  }
}
