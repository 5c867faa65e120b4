// Finds a read of the clock or of a random value in the text of a workflow's function. A replay would get another value.
// A nested function counts only if it is a callback that runs in place, because a step may be the only caller of any other.
import jsTokens from 'js-tokens'
import type { Kind } from '../../kind/kind.ts'

/** A token, or a pair of brackets with their `inner` items. A pair's text is its opening bracket, or `()` if it is empty. */
interface Item {
  text: string
  /** Its index in the function's text. */
  readonly at: number
  readonly inner: Item[]
}

// These match the texts of the last few items, each after a space.
const READ =
  / (new Date [^(]+|Date \(\)|((Date|performance) \. now|Math \. random|Temporal \. Now \. (?!timeZoneId)\w+|hrtime( \. bigint)?|(crypto \. |(?<!\. ))randomInt|randomUUID(v7)?|randomBytes|getRandomValues) \(\)?)$/
const RUNS_CALLBACK =
  / (nursery|shield|map|flatMap|forEach|filter|find\w*|some|every|reduce|sort|toSorted|from|fromAsync|then|catch|finally) \($/
const FUNCTION_BODY = /(?<! (if|for|while|switch|catch|await)) \(\)? \{$/
// No replay depends on an operation's arguments after its name, on a log line, or on the function's result.
const OPERATION = / (step|sleep|receive|call|start) \($/
const OUTPUT = / (show|restart|console \. \w+|\. (log|debug|info|warn|error)|new \w*Error) \($/
const RESULT = / return (\{|`[^`]*\$\{|new|Date|performance)$/
// A timer's callback that sets a flag is a read of the clock too.
const TIMER = / set(Timeout|Interval) \($/
// So is the flag of a timeout's signal. A signal that only steps use changes no path.
const TIMEOUT_SIGNAL = /\bAbortSignal\s*\.\s*timeout\b/
const READ_OR_ABORTED = new RegExp(String.raw`${READ.source}| \. (aborted|throwIfAborted) \S+$`)
const SETS_FLAG = /^(=|\+\+|\+=|abort)$/

/** `checkWorkflows` turns the scan off, because its replays show what a read does. */
export const readScan = { isOn: true }
const verdicts = new WeakMap<Kind, string | undefined>()

/** Says where a workflow's own function has such a read, if it has one. */
export function describeUnstableRead(kind: Kind): string | undefined {
  if (!readScan.isOn) return undefined
  return verdicts.getOrInsertComputed(kind, () => {
    const source = String(kind.workflow!.fn)
    const read = TIMEOUT_SIGNAL.test(source) ? READ_OR_ABORTED : READ
    const at = findRead(parse(source), read, 1, true)
    if (at === undefined) return undefined
    const lines = source.slice(0, at).split('\n')
    const line = (lines.at(-1)!.slice(-80) + source.slice(at, at + 40).split('\n')[0]).trim()
    return `the workflow '${kind.name}' reads the clock, a timer or a random value outside a step, so a replay would get another value: use flow.now() or a timeoutMs, or return the value from a flow.step. See line ${lines.length} of its function: ${line}`
  })
}

/** @param runs how many levels of functions among these items run in place @param isTop false inside a callback */
function findRead(items: readonly Item[], read: RegExp, runs: number, isTop: boolean): number | undefined {
  /** The levels of functions that last until the end of the present expression. */
  let depth = 0
  for (const [index, { text, at, inner }] of items.entries()) {
    const recent = items.slice(Math.max(0, index - 5), index + 1).reduce((all, one) => `${all} ${one.text}`, '')
    const withNext = `${recent} ${items[index + 1]?.text ?? ';'}`
    if (text === ',' || text === ';') depth = 0
    if (
      text === '=>' ||
      text === 'class' ||
      (isTop && RESULT.test(withNext) && !has(items[index + 1]?.inner ?? [], /^await$/))
    )
      depth += 1
    const isOfFunction = withNext.endsWith(' =>') || FUNCTION_BODY.test(withNext) || FUNCTION_BODY.test(recent)
    if (depth + Number(isOfFunction) > runs || OUTPUT.test(recent)) continue
    if (read.test(withNext) || (TIMER.test(recent) && has(inner, SETS_FLAG))) return at
    const isCalled = RUNS_CALLBACK.test(recent) || withNext.endsWith(' ( ()')
    const nameEnd = OPERATION.test(recent) ? inner.findIndex((one) => one.text === ',') : -1
    const found = findRead(nameEnd === -1 ? inner : inner.slice(0, nameEnd), read, Number(isCalled), isTop && !isCalled)
    if (found !== undefined) return found
  }
  return undefined
}

function has(items: readonly Item[], token: RegExp): boolean {
  return items.some(({ text, inner }) => token.test(text) || has(inner, token))
}

/** Nests the tokens by their brackets, and adds a semicolon where a new line begins a statement. */
function parse(source: string): Item[] {
  const open: Item[] = [{ text: '', at: 0, inner: [] }]
  let [at, isNewLine, isAfterValue] = [0, false, false]
  for (const { type, value } of jsTokens(source)) {
    const item = { text: value, at, inner: [] }
    at += value.length
    isNewLine ||= type === 'LineTerminatorSequence'
    if (/Space|Comment|LineTerminator/.test(type)) continue
    const { inner } = open.at(-1)!
    if (isNewLine && isAfterValue && type === 'IdentifierName') inner.push({ ...item, text: ';' })
    const isClosing = type === 'TemplateTail' || /^[)\]}]$/.test(value)
    if (!isClosing) inner.push(type === 'TemplateMiddle' ? { ...item, text: ',' } : item)
    else if (open.length > 1) closePair(open.pop()!, open.at(-1)!.inner)
    if (type === 'TemplateHead' || /^[([{]$/.test(value)) open.push(item)
    isNewLine = false
    isAfterValue = isClosing || type !== 'Punctuator'
  }
  return open[0]!.inner
}

/** @param outer ends with the pair */
function closePair(pair: Item, outer: Item[]): void {
  const texts = pair.text + pair.inner.map(({ text }) => text).join('')
  if (texts === '(') pair.text = '()'
  // A compiler writes the call of an import as `(0, crypto.randomUUID)()`.
  if (/^\(0,[\w$]+\.\w+$/.test(texts)) outer.splice(-1, 1, ...pair.inner.slice(2))
}
