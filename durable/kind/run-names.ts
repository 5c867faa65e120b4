// The ids of operations, and the keys of children and queues. All are part of the stored format.
//
//   charge#1                 the first operation named 'charge'
//   charge#1+2               the same step after its second retry, if it has failed beside others
//   ship#1/p7                the start of the child 'p7' in that nursery
//   ship#1//2                its second next(); and ship#1//cancel, its cancel()
//   ship#1/                  the end of that nursery
//   17/order::ship#1/p7      the child's key, if its parent is the run '17' of 'order'
import { aboutRequest } from '../../node/errors/error-source.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { storedText } from '../store/format.ts'

/** The name of an operation, a signal or a child, in UTF-8. @limit Workflows */
const MAX_NAME_BYTES = 200
/** Begins the keys of a queue's rows. No prefix that a user erases selects such a key. */
export const QUEUE_PREFIX = '\0queue/'
const CHILD_PART = /\/[\w.-]+::/

/** @throws InvalidArgument */
export function checkName(name: unknown, what: string): string {
  if (storedText(name, what, MAX_NAME_BYTES) === '') throw new InvalidArgument(`${what} is empty: give it one`)
  return name as string
}

export function operationId(name: string, count: number): string {
  return `${escapeName(name)}#${count}`
}

export function retriedId(id: string, retries: number): string {
  return `${id}+${retries}`
}

/** The id of a step before any retry. Any other id stays as it is. */
export function firstTryOf(id: string): string {
  return id.replace(/(#\d+)\+\d+$/, '$1')
}

export function startId(nursery: string, child: string): string {
  return `${nursery}/${escapeName(child)}`
}

export function joinId(nursery: string): string {
  return `${nursery}/`
}

export function nextId(nursery: string, count: number): string {
  return `${nursery}//${count}`
}

export function cancelId(nursery: string): string {
  return `${nursery}//cancel`
}

/** The name that the code has given. For a start or a join it is that of the nursery. */
export function baseNameOf(id: string): string {
  return decodeURIComponent(id.slice(0, id.indexOf('#')))
}

/** The name under which `changes` lists an operation. */
export function nameOf(id: string): string {
  const child = childNameOf(id)
  return child === '' ? baseNameOf(id) : `${baseNameOf(id)}/${child}`
}

/** Tells the operations of one name apart. It counts from 1. */
export function numberOf(id: string): number {
  return Number.parseInt(id.slice(id.indexOf('#') + 1), 10)
}

/** An id as people read and type it. */
export function showId(id: string): string {
  return decodeURIComponent(firstTryOf(id))
}

/** An operation's name as a string literal. */
export function quoteName(id: string): string {
  return `'${nameOf(id).replace(/['\\]/g, '\\$&')}'`
}

/** The nursery of a start, a next, a cancel or a join. */
export function nurseryIdOf(id: string): string {
  return id.split('/')[0]!
}

/** The child's name in the id of a start. It is empty for any other id. */
export function childNameOf(id: string): string {
  return decodeURIComponent(id.split('/')[1] ?? '')
}

/** The keys of all descendants of a run begin with this, whatever their workflows. */
export function treePrefix(workflow: string, key: string): string {
  return `${key}/${workflow}::`
}

/** The topmost run above a child. */
export function topmostOf(childKey: string): { readonly workflow: string; readonly key: string } {
  const { 0: part, index } = CHILD_PART.exec(childKey)!
  return { workflow: part.slice(1, -2), key: childKey.slice(0, index) }
}

/** The runs above a run, the topmost first. */
export function ancestorsOf(key: string): { readonly workflow: string; readonly key: string }[] {
  const levels = key.matchAll(/\/([\w.-]+)::[^/]*\/[^/]*/g)
  return Array.from(levels, ({ 1: workflow, index }) => ({ workflow: workflow!, key: key.slice(0, index) }))
}

export function isQueueKey(key: string): boolean {
  return key.startsWith(QUEUE_PREFIX)
}

/** @throws InvalidArgument if a run with this key could collide with a child or a queue */
export function checkRootKey(key: string): void {
  if (isRootKey(key)) return
  const cure = "use a key without '/NAME::'"
  throw aboutRequest(
    new InvalidArgument(
      `the key ${JSON.stringify(key)} has the form of a child's, which only its parent starts: ${cure}`,
    ),
  )
}

/** Whether a key is that of a run without a parent. */
export function isRootKey(key: string): boolean {
  return !isQueueKey(key) && !CHILD_PART.test(key)
}

function escapeName(name: string): string {
  return name.replace(/[%/#]/g, encodeURIComponent)
}
