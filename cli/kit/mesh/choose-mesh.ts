import { readEnv } from '../../../node/input/environment.ts'
import { unquote } from '../../../node/input/unquote.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { meshOf, readContexts } from './contexts.ts'
import { currentIo } from '../io.ts'

export const DEFAULT_MESH = 'default'

export interface MeshChoice {
  readonly mesh?: string | undefined
  readonly context?: string | undefined
}

/**
 * Picks the mesh from the first of: `--mesh`, `--context`, `GREENROOM_MESH`, `GREENROOM_CONTEXT`, the current context,
 * `default`.
 */
export function chooseMesh({ mesh, context }: MeshChoice): string {
  if (mesh !== undefined && context !== undefined)
    throw new CommandError('TWO_MESHES', EXIT.usage, '--mesh and --context cannot be combined: give one of them')
  if (mesh !== undefined) return unquote(mesh)
  if (context !== undefined) return meshOf(readContexts(), unquote(context))
  const { env } = currentIo()
  const [meshOfShell, contextOfShell] = [readEnv('GREENROOM_MESH', env), readEnv('GREENROOM_CONTEXT', env)]
  if (meshOfShell) return meshOfShell
  const contexts = readContexts()
  if (contextOfShell) return meshOf(contexts, contextOfShell)
  return contexts.current === undefined ? DEFAULT_MESH : meshOf(contexts, contexts.current)
}
