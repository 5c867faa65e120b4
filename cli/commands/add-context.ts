import { acceptInvitation } from '../../admin.ts'
import { isInvitation } from '../../node/input/find-invitation.ts'
import { unquote } from '../../node/input/unquote.ts'
import type { SetupOptions } from '../declare/setup.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { givenInvitation } from '../kit/input/given-invitation.ts'
import { readInputLine } from '../kit/input/read-input.ts'
import { checkContextName, readContexts, saveContexts } from '../kit/mesh/contexts.ts'
import { rememberRoots } from '../kit/mesh/remember-roots.ts'
import { printResult } from './context.ts'

/** @param target the name of a mesh, an invitation to one, or `-` for either from the standard input */
export async function addContext(name: string, target: string, options: SetupOptions['add']): Promise<void> {
  checkContextName(name)
  const contexts = readContexts()
  const given = target === '-' ? await readInputLine() : unquote(target)
  const mesh = isInvitation(given) ? await acceptedMesh(given) : given
  if (!/^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/.test(mesh))
    throw new CommandError(
      'BAD_NAME',
      EXIT.usage,
      `'${mesh.slice(0, 64)}' is neither an invitation, which begins with 'greenroom:', nor the name of a mesh: 1 to 64 letters, digits, '.', '_' or '-'`,
    )
  const current = options.use === true || contexts.meshes.size === 0 ? name : contexts.current
  await saveContexts({ current, meshes: new Map([...contexts.meshes, [name, mesh]]) })
  const more =
    current === name ? ', which is the current one' : `: 'greenroom context use ${name}' makes it the current one`
  await printResult({ name, mesh, current: current === name }, `context '${name}' is mesh '${mesh}'${more}`, options)
}

async function acceptedMesh(invitation: string): Promise<string> {
  const { mesh, guest } = await acceptInvitation(await givenInvitation(invitation))
  if (guest === undefined) await rememberRoots(mesh)
  return mesh
}
