import { Script } from 'node:vm'
import { MAX_SHOWN_CHARACTERS } from '../limits.ts'

/* Source text that V8 evaluates in a frame of the actor. Values are formatted there, so that only text is sent. */

/** A variable of the frame may hide any global name. V8 evaluates in sloppy mode, where this gives the global object. */
const GLOBAL = '(function () { return this })()'
const INSPECT = `${GLOBAL}.process.getBuiltinModule('node:util').inspect`
const BRIEF =
  '{ depth: 1, maxArrayLength: 10, maxStringLength: 120, breakLength: Infinity, compact: true, showProxy: true }'
/** An unhandled rejection of a promise that was typed at the prompt would crash the actor. */
const SHOW = `((value) => {
  if (value instanceof ${GLOBAL}.Promise) value.catch(() => {})
  const text = ${INSPECT}(value, { depth: 4 })
  return text.length > ${MAX_SHOWN_CHARACTERS} ? text.slice(0, ${MAX_SHOWN_CHARACTERS}) + '…' : text
})`

export function isIdentifier(name: string): boolean {
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name)
}

/** Whether code has an `await` outside any function. A static block is the one place that always forbids it. */
export function awaits(code: string): boolean {
  return (
    /\bawait\b/.test(code) &&
    !parses(`(class { static { ${code}\n} })`) &&
    !parses(`(class { static { (${code}\n) } })`)
  )
}

/** Evaluates to the value of typed code, or to a promise of it. `{ a: 1 }` is read as an object. */
export function valueOf(typed: string): string {
  const code = typed.replace(/;\s*$/, '')
  const isExpression = parses(`async () => (${code}\n)`)
  if (awaits(code))
    return isExpression ? `(async () => (${code}\n))()` : `(async () => { ${returningLast(code) ?? typed}\n})()`
  return isExpression ? `(${code}\n)` : `eval(${JSON.stringify(typed)})`
}

/** Like {@link valueOf}, but formats the value. */
export function textOf(code: string): string {
  return awaits(code) ? `${valueOf(code)}.then(${SHOW})` : `${SHOW}(${valueOf(code)})`
}

/** Evaluates to pairs of name and short value, without running getters. Uninitialised variables are left out. */
export function localsOf(names: readonly string[]): string {
  const pair = (name: string): string =>
    `...(() => { try { return [['${name}', ${INSPECT}(${name}, ${BRIEF}).split('\\n')[0].slice(0, 300)]] } catch { return [] } })()`
  return `[${names.map(pair).join()}]`
}

/** Evaluates to the property names at a path, without running getters. Large arrays skip their own, numeric, names. */
export function propertiesAt([first, ...rest]: readonly string[]): string {
  if (first !== undefined && !isIdentifier(first)) return '[]'
  return `((value) => {
    const { Array, ArrayBuffer, Object } = ${GLOBAL}
    const chain = (from) => (from == null ? [] : [Object(from), ...chain(Object.getPrototypeOf(from))])
    for (const key of ${JSON.stringify(rest)})
      value = chain(value).map((one) => Object.getOwnPropertyDescriptor(one, key)).find(Boolean)?.value
    const isLarge = (Array.isArray(value) || ArrayBuffer.isView(value) || typeof value === 'string') && value.length > 1000
    return chain(value).slice(isLarge ? 1 : 0).flatMap((one) => Object.getOwnPropertyNames(one).slice(0, 1000))
  })(${first ?? GLOBAL})`
}

/** Makes statements return their final expression, if it follows a semicolon. V8 decides which semicolon that is. */
function returningLast(code: string): string | undefined {
  for (let at = code.lastIndexOf(';'); at > 0; at = code.lastIndexOf(';', at - 1)) {
    const [head, last] = [code.slice(0, at + 1), code.slice(at + 1)]
    // As an expression, a declaration would no longer be hoisted.
    if (/^\s*(async\s+)?function\b/.test(last)) return undefined
    const body = `${head} return (${last}\n)`
    if (parses(`async () => { ${head}\n}`) && parses(`async () => { ${body} }`)) return body
  }
  return undefined
}

function parses(code: string): boolean {
  try {
    // A private name is valid in the frame, although not here.
    new Script(code.replaceAll('#', '_'))
    return true
  } catch {
    return false
  }
}
