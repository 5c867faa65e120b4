import { inspect, types } from 'node:util'
import { areaLog } from '../../node/actor/log.ts'
import { InvalidArgument, NotExposed } from '../../node/errors/errors.ts'
import { callingCopy, keepsServedCopy, logIfServed, recordCopy } from './module-copies.ts'
import { readSchemas, withSchemas } from './module-schemas.ts'
import type { StandardSchema } from './standard-schema.ts'
import { packagePath } from './package-path.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { PerActor } from '../../node/scopes/per-actor.ts'

/** A function that `expose` accepts. */
// Parameters of a function type are contravariant: only `never[]` or `any[]` accept every function.
// oxlint-disable-next-line typescript/no-explicit-any
export type AnyFunction = (...args: any[]) => unknown

/** Whether a function returns one value or a stream of values (`async function*`). */
export type FunctionKind = 'value' | 'stream'

export interface ExposedFunction {
  /** `namespace#name`, as sent on the wire. */
  readonly id: string
  readonly kind: FunctionKind
  readonly namespace: string
  readonly module: ExposedModule
  readonly call: AnyFunction
}

/** A function that this process can call: an exposed one, or a result of `named`, which has no module. */
export interface CalledFunction extends Omit<ExposedFunction, 'module'> {
  readonly module?: ExposedModule
  /** True once the function is known to return a value and not an async iterator. */
  returnsValues: boolean
}

/** A function that was passed to {@link expose} in this process. */
interface KnownFunction extends CalledFunction {
  readonly module: ExposedModule
  /** The function itself. `call` checks its arguments first, if it declares them. */
  readonly declared: AnyFunction
  readonly meta: ModuleMeta
  /** Identifies the copy of its module. */
  readonly copy: object
}

interface ModuleMeta {
  readonly url: string
}

/** The result of {@link expose}. Pass it to `startActor({ modules })`. */
export interface ExposedModule {
  readonly namespace: string
  /** URL of the module; an actor on this machine imports it from here. */
  readonly url: string
}

/** Options for `expose`. */
export interface ExposeOptions<Functions> {
  /**
   * For each function's name, a schema for each argument, as in `{ search: [z.string()] }`. A `Context` has none. The function
   * gets their outputs. A call with other arguments runs nothing, and its `cause` is an `InvalidArgument` with `argument`,
   * which counts from 1, and `issues`. Default: no check.
   *
   * - Each argument needs its schema, so take a list instead of a rest parameter.
   * - Callers are typed by the function's parameters. A schema that transforms must accept those types too.
   * - For an argument that is a stream, write `{ items: z.number() }`. It cannot be optional. Each item is checked
   *   when the function reads it. The read of an invalid one throws that error, with `item`, which counts from 1.
   */
  readonly args?: { readonly [Name in keyof Functions]?: ArgumentSchemas<SentArguments<Functions[Name]>> | undefined }
  /**
   * For each function that takes a `Context`, the schema of the messages that it receives, as in `{ chat: z.string() }`.
   * They are checked as the items of a stream argument are. Default: no check.
   */
  readonly messages?: { readonly [Name in keyof Functions]?: StandardSchema<Received<Functions[Name]>> | undefined }
}

/** A schema for each parameter, or for the items of a stream. */
export type ArgumentSchemas<Args extends readonly unknown[]> = unknown[] extends Args
  ? // oxlint-disable-next-line typescript/no-explicit-any
    any
  : { readonly [Index in keyof Args]: StandardSchema<Args[Index]> | ItemsSchema<Args[Index]> }

type ItemsSchema<Arg> = [Arg] extends [AsyncIterable<infer Item>] ? { readonly items: StandardSchema<Item> } : never

type Received<Fn> = Fn extends (context: infer Given, ...args: never[]) => unknown
  ? Given extends { stream(): AsyncIterable<infer Message> }
    ? Message
    : never
  : never

type SentArguments<Fn> = Fn extends (...args: infer Args) => unknown
  ? Args extends [{ started(value: never): void }, ...infer Rest]
    ? Rest
    : Args
  : never

/** Reserved for the built-in functions. */
export const BUILTIN_NAMESPACE = 'greenroom'
/** The `url` of a module that has no file, because greenroom itself serves it. */
export const BUILTIN_URL = 'greenroom:'
/** Maximum characters in `namespace#name`. */
export const MAX_FUNCTION_ID = 512

/** The ids of the functions that entities and workflows expose. They carry a protocol, and pass no interceptor. */
export const durableFunctions: Set<string> = new Set()

/** The ids of the functions of sharded keys. A routed call has {@link ROUTING_ARGUMENTS} before its key. */
export const keyFunctions: Set<string> = new Set()
export const ROUTING_ARGUMENTS = 3

const AsyncGeneratorFunction = async function* () {}.constructor
const byFunction = new WeakMap<AnyFunction, CalledFunction>()
const byId = new Map<string, ExposedFunction>()
const byNamespace = new Map<string, { module: ExposedModule; functions: Map<string, KnownFunction>; at: number }>()
const byModule = new WeakMap<object, readonly KnownFunction[]>()
/** The ids that were exposed for several objects. Each actor serves its own instance of those. */
const idsWithInstances = new Set<string>()
/** By id, the functions in an actor's `modules`, or those that it has exposed since. Undefined hides another actor's. */
const ownInstances = /* @__PURE__ */ new PerActor<Map<string, ExposedFunction | undefined>>()
/** The functions that any actor has had as its own. */
const owned = new WeakSet<KnownFunction>()

/**
 * Makes functions of this module callable by other actors, as `namespace#name`.
 *
 * Only actors that were given the module serve them. Callers import the same function and pass it to `portal.run`,
 * which infers the call's types from it. Write a streaming function as `async function*`. Calling a plain function that
 * returns an async iterator fails, because the caller cannot know in advance that it streams.
 *
 * A bound `async function*` streams too. Wrap a decorated one:
 * `async function* (...args) { yield* decorated(...args) }`.
 *
 * A root can serve the methods of an object, as in `{ charge: billing.charge.bind(billing) }`. They may be exposed again
 * for another object. An actor serves the object in its `modules`, until it exposes another one itself, which is logged.
 * If the object exists only after the join, put `expose(import.meta, {}, namespace)` into `modules`.
 *
 * If you pass the same iterator to two calls, or as two arguments, each item goes to only one of them. If the iterator
 * throws, every call receives the error. The iterator is closed when the last call ends.
 *
 * If a module is loaded again, as by a development server, its new copy replaces the served one, and that is logged. With
 * `NODE_ENV=production`, the copy in `modules` stays. The same holds for entities and workflows.
 *
 * @param meta the module's own `import.meta`
 * @param functions the functions by name
 * @param namespace default: the package name plus the module's path in the package, without extension
 * @throws InvalidArgument if a value is not a function, or the namespace or a name is invalid or taken
 * @example
 * ```ts
 * export async function hi(): Promise<string> {
 *   return `Hi my name is ${currentActor().name}`
 * }
 * expose(import.meta, { hi }, 'film')
 * ```
 */
export function expose<Functions extends Readonly<Record<string, AnyFunction>>>(
  meta: ModuleMeta,
  functions: Functions,
  namespace: string = defaultNamespace(urlOf(meta)),
  options: ExposeOptions<NoInfer<Functions>> = {},
): ExposedModule {
  const url = urlOf(meta)
  if (typeof functions !== 'object' || functions === null)
    throw new InvalidArgument(`expose takes functions by name, as in { hi }, got ${showGiven(functions)}`)
  if (typeof namespace !== 'string')
    throw new InvalidArgument(
      `expose takes a namespace such as 'api' third, and options fourth, got ${showGiven(namespace)}`,
    )
  if (namespace === '' || namespace.includes('#'))
    throw new InvalidArgument(`namespace '${namespace}' is empty or has a '#' in it`)
  if (namespace === BUILTIN_NAMESPACE)
    throw new InvalidArgument(`namespace '${namespace}' is reserved for built-in functions: choose another one`)
  const known = byNamespace.get(namespace)
  if (known !== undefined && withoutQuery(known.module.url) !== withoutQuery(url))
    throw new InvalidArgument(
      `${url} and ${known.module.url} both expose '${namespace}': give one of them a namespace of its own`,
    )
  warnOfMethods(namespace, functions)
  const copy = callingCopy(meta)
  const schemas = readSchemas(namespace, functions, options)
  const module = { namespace, url: known?.module.url ?? url }
  const exposed = known?.functions ?? new Map<string, KnownFunction>()
  const entries = new Map<string, KnownFunction>()
  for (const [name, call] of Object.entries(functions)) {
    if (typeof call !== 'function') throw new InvalidArgument(`'${name}' exposed by ${url} is not a function`)
    if (byFunction.has(call) && byFunction.get(call)!.module === undefined)
      throw new InvalidArgument(`'${name}' exposed by ${url} is a result of named(): expose a function that calls it`)
    if (name === '' || name.includes('#'))
      throw new InvalidArgument(`'${name}' exposed by ${url} is empty or has a '#' in it`)
    const id = `${namespace}#${name}`
    if (id.length > MAX_FUNCTION_ID)
      throw new InvalidArgument(`'${id.slice(0, 64)}…' has more than ${MAX_FUNCTION_ID} characters`)
    const former = exposed.get(name)
    // A name may be used again by another copy or instance, or after an actor has served it, as by the next test's fake.
    if (former !== undefined && former.meta === meta && !owned.has(former) && !isSameCode(former.declared, call))
      throw new InvalidArgument(
        `${id} is exposed as both ${nameOf(former.declared)} and ${nameOf(call)}: give one of them another name`,
      )
    const kind = isStreamFunction(call) ? 'stream' : 'value'
    const returnsValues = kind === 'value' && types.isAsyncFunction(call)
    const checked = withSchemas(id, kind, call, schemas.get(call))
    entries.set(name, { id, kind, namespace, module, call: checked, declared: call, returnsValues, meta, copy })
  }
  byNamespace.set(namespace, { module, functions: exposed, at: Date.now() })
  for (const entry of entries.values()) byFunction.set(entry.declared, entry)
  byModule.set(module, [...entries.values()])
  recordCopy(module, () => install(module, entries))
  install(module, entries)
  return module
}

/** Declares a module without functions or a file. An actor that lists it takes a part in a feature, such as a shared map. */
export function exposeBuiltin(namespace: string): ExposedModule {
  return byNamespace.get(namespace)?.module ?? expose({ url: BUILTIN_URL }, {}, namespace)
}

/** Whether a module is a file of this program, which another host needs a copy of. */
export function isOwnFile(module: ExposedModule | string): module is ExposedModule {
  return typeof module !== 'string' && module.url !== BUILTIN_URL
}

/** Only own properties are exposed. An instance may be passed for those, so this does not throw. */
function warnOfMethods(namespace: string, functions: object): void {
  const prototype = Object.getPrototypeOf(functions) as object | null
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return
  const cure = 'pass a plain object of bound methods, as in { charge: billing.charge.bind(billing) }'
  areaLog('rpc').warn(`expose got an instance for '${namespace}', and leaves out the methods of its class: ${cure}`)
}

/** Makes calls run the functions of one copy of a module, except those that a served copy keeps. */
function install({ namespace, url }: ExposedModule, entries: ReadonlyMap<string, KnownFunction>): void {
  const { functions } = byNamespace.get(namespace)!
  const own = ownInstances.current
  let notice: string | undefined
  for (const [name, entry] of entries) {
    const former = functions.get(name)
    const isNewCopy = former !== undefined && former.copy !== entry.copy
    if (isNewCopy && keepsServedCopy(namespace)) {
      if (former.declared === entry.declared || !mayBeOfAnyCopy(entry) || durableFunctions.has(entry.id)) continue
      idsWithInstances.add(entry.id)
      notice = `'${namespace}' was exposed again with another { url }, so it counts as a copy of its module, and running actors keep what they serve. To replace a served object, pass one constant { url } to each expose`
      continue
    }
    if (former !== undefined && former.declared !== entry.declared) {
      if (isNewCopy)
        notice = `a new copy of ${url} has replaced the served '${namespace}', and has variables of its own. With NODE_ENV=production, the copy in 'modules' stays`
      else if (own !== undefined && exposedAs(entry.id) !== undefined)
        notice = `${entry.id} was exposed again, which replaces the served object. To serve two objects, give each its own namespace`
      if (!isNewCopy || isBound(entry)) idsWithInstances.add(entry.id)
      else idsWithInstances.delete(entry.id)
    }
    own?.set(entry.id, entry)
    if (own !== undefined) owned.add(entry)
    functions.set(name, entry)
    byId.set(entry.id, entry)
  }
  if (notice !== undefined) logIfServed(namespace, notice)
}

/** A plain `{ url }`, as under webpack, may be new for each call of `expose` or for each copy of the module. */
function mayBeOfAnyCopy({ meta, copy }: KnownFunction): boolean {
  return copy === meta && Object.getPrototypeOf(meta) !== null
}

function isBound({ declared }: KnownFunction): boolean {
  return declared.name.startsWith('bound ')
}

/** A bound function hides its source, so only its name counts. */
function isSameCode(one: AnyFunction, other: AnyFunction): boolean {
  return one.name === other.name && String(one) === String(other)
}

/** Makes a scope's actor serve the instances in these modules, until the returned function is called. @throws InvalidArgument */
export function serveInstances(modules: readonly object[], scope: CancelScope): () => void {
  const entries = modules.flatMap((module) => byModule.get(module) ?? [])
  const served = new Map<string, KnownFunction | undefined>()
  const inherited = modules.flatMap(functionsOfOthers)
  for (const { id } of inherited.filter((one) => isBound(one) || idsWithInstances.has(one.id))) {
    idsWithInstances.add(id)
    served.set(id, undefined)
  }
  for (const entry of entries) {
    const other = served.get(entry.id) ?? entry
    if (other.declared !== entry.declared && (other.copy === entry.copy || mayBeOfAnyCopy(entry) || isBound(entry)))
      throw new InvalidArgument(
        `modules has ${entry.id} of two objects: give each object its own namespace, as the third argument of expose`,
      )
    served.set(entry.id, entry)
    owned.add(entry)
  }
  // An unbound function may come from a module that loads only once, so it stays served.
  const unbound = inherited.find(({ id }) => !served.has(id))
  if (unbound !== undefined)
    areaLog('rpc').warn(
      `an earlier actor has exposed ${unbound.id}, which this one now serves. If it belongs to that actor's object, expose a bound method instead`,
    )
  return ownInstances.set(served, scope)
}

/** An empty module reserves a namespace for an object to come. Returns the functions that other actors have put there. */
function functionsOfOthers(module: object): KnownFunction[] {
  if (byModule.get(module)?.length !== 0) return []
  const { functions } = byNamespace.get((module as ExposedModule).namespace)!
  return [...functions.values()].filter((one) => owned.has(one))
}

/** Lets calls take `stub` for the function with this id. */
export function noteNamed(stub: AnyFunction, id: string, kind: FunctionKind): void {
  byFunction.set(stub, { id, kind, namespace: id.split('#')[0]!, call: stub, returnsValues: false })
}

/**
 * @throws NotExposed if the function was not exposed in this process
 * @throws InvalidArgument if `call` is not a function
 */
export function exposedFunction(call: AnyFunction): CalledFunction {
  if (typeof call !== 'function') throw new InvalidArgument(`a call takes the function itself, got ${showGiven(call)}`)
  const entry = byFunction.get(call)
  if (entry !== undefined) return entry
  const { name } = call
  if (name === '') throw new NotExposed('', 'an anonymous function is not exposed: give it a name and expose it')
  throw new NotExposed(name, `${name} is not exposed: call expose(import.meta, { ${name} }) in its module`)
}

/** @throws InvalidArgument unless `modules` is an array of {@link expose} results */
export function checkModules(modules: unknown): void {
  const isModule = (module: unknown): boolean =>
    typeof module === 'object' && module !== null && 'namespace' in module && 'url' in module
  if (!Array.isArray(modules) || !modules.every(isModule))
    throw new InvalidArgument(
      `modules must be an array of expose(import.meta, …) results, got ${inspect(modules, { depth: 1, breakLength: Infinity })}`,
    )
}

/** Looks up a function of this process by `namespace#name`, for a scope's actor. The default is the current scope. */
export function exposedAs(id: string, scope?: CancelScope): ExposedFunction | undefined {
  const own = idsWithInstances.size > 0 && idsWithInstances.has(id) ? ownInstances.of(scope) : undefined
  return own?.has(id) === true ? own.get(id) : byId.get(id)
}

/** The functions of a namespace by name, if a module of this process exposes it. */
export function exposedNamespace(namespace: string): ReadonlyMap<string, ExposedFunction> | undefined {
  return byNamespace.get(namespace)?.functions
}

/** When this process last imported a module, in milliseconds since the epoch. */
export function exposedAt({ namespace }: ExposedModule): number {
  return byNamespace.get(namespace)?.at ?? performance.timeOrigin
}

/** The namespaces that the module at a URL exposes in this process. */
export function namespacesAt(url: string): string[] {
  const wanted = withoutQuery(url)
  return [...byNamespace]
    .filter(([, { module }]) => withoutQuery(module.url) === wanted)
    .map(([namespace]) => namespace)
}

/** The namespaces of the exposed modules, entity kinds and exposed functions among a module's exports. */
export function exportedNamespaces(exports: object): string[] {
  // This also finds those of `export * as name`. A Set iterates over later additions, and stops cycles.
  const values = new Set<unknown>([exports])
  for (const value of values) {
    if (types.isModuleNamespaceObject(value)) for (const inner of Object.values(value as object)) values.add(inner)
  }
  return [...values].flatMap((value) => namespaceOf(value) ?? [])
}

function namespaceOf(value: unknown): string | undefined {
  if (typeof value === 'function') return byFunction.get(value as AnyFunction)?.module?.namespace
  if (typeof value !== 'object' || value === null || types.isProxy(value)) return undefined
  // An entity kind is a copy of its module. Other exports may have getters that throw.
  const field = (name: string): unknown => Object.getOwnPropertyDescriptor(value, name)?.value
  const module = byNamespace.get(field('namespace') as string)?.module
  return module?.url === field('url') ? module?.namespace : undefined
}

function nameOf(call: AnyFunction): string {
  return call.name === '' ? 'an anonymous function' : `the function ${call.name}`
}

/** A bound generator function can be recognised only by its prototype. */
export function isStreamFunction(call: AnyFunction): boolean {
  return (types.isGeneratorFunction(call) && types.isAsyncFunction(call)) || call instanceof AsyncGeneratorFunction
}

function withoutQuery(url: string): string {
  return url.replace(/[?#].*$/, '')
}

function urlOf(meta: ModuleMeta): string {
  if (typeof meta?.url === 'string') return meta.url
  const given = showGiven(meta)
  const advice =
    given === '{}'
      ? '. A CommonJS build has none: build ES modules (esbuild: --format=esm). Under webpack, pass { url: import.meta.url }'
      : ''
  throw new InvalidArgument(`expose takes import.meta first, got ${given}${advice}`)
}

function defaultNamespace(url: string): string {
  if (!url.startsWith('file:'))
    throw new InvalidArgument(`${url} is not a file URL: give expose() a namespace as its third argument`)
  try {
    const { name, path } = packagePath(url)
    if (path.includes('#'))
      throw new InvalidArgument(`the path ${path} contains '#', which is not allowed in a namespace`)
    return `${name ?? 'main'}/${path.replace(/\.[cm]?[jt]sx?$/, '')}`
  } catch (cause) {
    throw new InvalidArgument(`${(cause as Error).message}: give expose() a namespace as its third argument`, { cause })
  }
}

/** @throws InvalidArgument unless `id` has the form `namespace#name` */
export function checkFunctionId(id: string): void {
  if (!/^[^#]+#[^#]+$/.test(id)) throw new InvalidArgument(`'${id}' is not a valid function id: write 'namespace#name'`)
}
