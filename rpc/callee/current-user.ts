import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { Task } from './task.ts'

/**
 * The user whose page has made the running call, as `authenticate` of `acceptPages` named them. A page cannot forge it.
 * It is undefined if an actor, the command or an invited guest has called. The function's own calls do not pass it on.
 *
 * @example
 * ```ts
 * export function greeting(): string {
 *   return `Hello, ${currentUser() ?? 'stranger'}`
 * }
 * ```
 */
export function currentUser(): string | undefined {
  const scopes = currentScope().lineage()
  return scopes.find((scope) => scope instanceof Task)?.user
}
