// Checks starts in the caller, where a replica's refusal would come too late.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { checkArguments } from '../../rpc/functions/check-arguments.ts'
import type { Kind } from '../kind/kind.ts'
import { checkStart } from '../workflow/format/check-start.ts'
import type { ListedStart, StartList } from './start-list.ts'

/** Returns the outputs of the workflow's schemas. @throws what a replica would */
export async function checkStartArguments(kind: Kind, given: readonly unknown[]): Promise<readonly unknown[]> {
  const schemas = kind.schemasOf('start')
  const args = schemas === undefined ? given : await checkArguments(`${kind.name}#start`, schemas, given)
  checkStart(kind, args)
  return args
}

/**
 * Checks each start of a list.
 *
 * @param onChecked gets the schemas' outputs, and may refuse them too
 * @throws InvalidArgument, or Cancelled
 */
export async function checkStarts(
  kind: Kind,
  list: StartList,
  onChecked?: (start: ListedStart, args: readonly unknown[]) => void,
): Promise<void> {
  const check = async (start: ListedStart): Promise<void> => {
    try {
      // A decoded buffer shares its bytes, which a schema could change.
      const args = await checkStartArguments(kind, decode(Buffer.from(start.encodedArgs)) as unknown[])
      onChecked?.(start, args)
    } catch (error) {
      throw list.refusal(start.index, error)
    }
  }
  for (const batch of list.batches()) {
    await nextTurn()
    await untilCancelled(currentScope(), Promise.all(batch.map(check)))
  }
}
