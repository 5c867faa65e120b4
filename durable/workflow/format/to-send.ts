// Prepares a value for leaving its run, where it loses its class, its methods and its extras.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { isError, isObject } from '../../../node/errors/is-error.ts'
import { mapErrors } from '../../../rpc/codec/error-codec.ts'
import { setOwn } from '../../../rpc/codec/set-own.ts'
import { describeStandIn } from '../../../rpc/codec/stand-ins.ts'
import { describeInstance, InstanceRefused } from '../../../rpc/codec/unsupported-values.ts'
import { membersOf } from './is-client.ts'
import { emptyLike, hiddenFields, isCollection, isContainer, partsOf } from './result-copier.ts'
import { getterNames, hiddenNames, losses, namesOf, restoredLists } from './step-result.ts'

/** A `user` is a caller that may be a page, and a `run` is a child or the next round. */
type Receiver = 'caller' | 'user' | 'run' | 'operator'

/**
 * Returns a value as it leaves its run. A restored object has its getters as fields. A model is replaced by its JSON, except
 * for a run, whose code expects its own fields and types. Any other instance with methods stays, for the codec to refuse.
 *
 * @throws InvalidArgument if it lacks data. An operator's view, an error and a replay must not fail, so they get
 * that error in place of the data.
 */
export function toSend<T>(value: T, to: Receiver = 'caller'): T {
  if (!partsOf(value).some(needsCopy)) return value
  const copies = new Map<object, [source: object, copy: object, mayThrow: boolean]>()
  function copyOf(part: unknown, mayThrow: boolean): unknown {
    if (!isContainer(part)) return part
    if (copies.has(part)) return copies.get(part)![1]
    if (restoredLists.has(part))
      return new InvalidArgument('headers and queries do not leave a run: pass their entries')
    const lostJson = to === 'run' ? undefined : losses.get(part)?.find(({ key }) => key === 'toJSON')
    if (lostJson !== undefined) return throwIf(mayThrow, lostJson.error())
    const source = to === 'run' || isError(part) ? part : jsonOf(part)
    if (!isContainer(source) || (to !== 'run' && describeInstance(source) !== undefined)) return source
    const copy = isError(source) ? (mapErrors(source, (error) => error) as Error) : emptyLike(source)
    copies.set(part, [source, copy, mayThrow && !isError(source)])
    return copy
  }
  const root = copyOf(value, to !== 'operator') as T
  for (const [source, copy, mayThrow] of copies.values()) {
    fill(source, copy, (part) => copyOf(part, mayThrow))
    for (const { key, error, isNeeded } of losses.get(source) ?? []) {
      // The workflow may have set or deleted the member.
      const isLost = isError(copy) ? Object.hasOwn(copy, key) : Object.hasOwn(source, key) && !Object.hasOwn(copy, key)
      if (isLost) setOwn(copy, key as string, throwIf(mayThrow && isNeeded, error()))
    }
    if (to === 'user' && isError(source))
      for (const key of hiddenNames.get(source) ?? hiddenFields(source)) Reflect.deleteProperty(copy, key)
  }
  return root
}

/** Refuses arguments of which another run would get only the internals. @param what names them @throws InvalidArgument */
export function checkWhole(args: readonly unknown[], what: string): void {
  const paths = new Map<object, string>([[args, 'args']])
  for (const [part, path] of paths) {
    const why = describeInstance(part)
    if (why !== undefined) throw new InstanceRefused(`${what}: ${path} is ${why}`)
    if (!isContainer(part) || isError(part)) continue
    if (needsMethods(part))
      throw new InvalidArgument(
        `${what}: ${path} would arrive without the methods that give its value, as a Decimal or an ObjectId would: pass plain data, such as String(amount)`,
      )
    const items = part instanceof Map || part instanceof Set ? [...part] : part
    for (const key of namesOf(items)) {
      const item: unknown = Reflect.get(items, key)
      if (isObject(item) && !paths.has(item))
        paths.set(item, Array.isArray(items) ? `${path}[${key}]` : `${path}.${key}`)
    }
  }
}

/** Whether a step's result stands for a text or a number. */
function needsMethods(part: object): boolean {
  if (isCollection(part)) return false
  const members = membersOf(part)
  const names = namesOf(part)
  const hasMethod = (key: string): boolean => members.has(key) && typeof Reflect.get(part, key) === 'function'
  const json = hasMethod('toJSON') ? jsonOf(part) : {}
  if (!isContainer(json)) return true
  // A model may have a text for logs. Its JSON shows that its fields are its value.
  return (hasMethod('toString') || hasMethod('valueOf')) && !names.some((name) => name in json)
}

function needsCopy(part: object): boolean {
  if ('toJSON' in part || describeStandIn(part) !== undefined) return true
  return [getterNames, losses, hiddenNames, restoredLists].some((known) => known.has(part))
}

function jsonOf(part: object): unknown {
  return 'toJSON' in part && typeof part.toJSON === 'function' ? (part.toJSON as () => unknown)() : part
}

function fill(source: object, copy: object, copyOf: (part: unknown) => unknown): void {
  if (copy instanceof Map) for (const [key, item] of source as typeof copy) copy.set(copyOf(key), copyOf(item))
  if (copy instanceof Set) for (const item of source as typeof copy) copy.add(copyOf(item))
  // An error has the fields that a call would send, and those that a step has stored beside them.
  if (isError(copy))
    for (const key of Object.getOwnPropertyNames(copy)) Reflect.set(copy, key, copyOf(Reflect.get(source, key)))
  for (const key of isError(copy) ? storedBeside(source) : namesOf(source))
    if (!Object.hasOwn(copy, key)) setOwn(copy, key, copyOf(Reflect.get(source, key)))
}

/** A client in an error's field is stored as an empty object, which tells a receiver nothing. */
function storedBeside(error: object): string[] {
  const isEmpty = (field: unknown): boolean => isContainer(field) && !isCollection(field) && namesOf(field).length === 0
  return getterNames.get(error)?.filter((key) => !isEmpty(Reflect.get(error, key))) ?? []
}

function throwIf(mayThrow: boolean, error: Error): Error {
  if (mayThrow) throw error
  return error
}
