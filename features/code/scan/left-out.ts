import { dirname } from 'node:path'
import { relativePath } from './globs.ts'
import { ancestorsOf } from './resolver.ts'

/** A file, folder or package that stays on this machine. */
export interface LeftOut {
  /** As in a manifest. A package's path ends in `node_modules/<name>`. */
  readonly path: string
  readonly why: 'ignored' | 'secret' | 'excluded' | 'development' | 'not imported'
}

/** By absolute path. */
export type Reasons = Map<string, LeftOut['why']>

/** Lists the topmost paths, in order. A secret is always named. */
export function listLeftOut(reasons: Reasons, folder: string): LeftOut[] {
  return [...reasons]
    .filter(([path, why]) => why === 'secret' || !ancestorsOf(dirname(path)).some((above) => reasons.has(above)))
    .map(([path, why]) => ({ path: relativePath(folder, path), why }))
    .toSorted((a, b) => (a.path < b.path ? -1 : 1))
}
