import { isObject } from '../../node/errors/is-error.ts'

/** One step into a value. */
export type Step =
  | { readonly index: number }
  | { readonly property: string }
  /** The value of a map's key. */
  | { readonly itemOf: unknown }
  /** A map key or set member, which a path cannot identify further. */
  | { readonly among: 'keys' | 'values' }

/** Characters of a key that a path shows. */
const MAX_KEY_SHOWN = 60
/** Steps that a path shows at its beginning, and at its end. */
const STEPS_SHOWN = 10

/** A position in a value, as a linked list of steps. */
export type Place = { readonly step: Step; readonly parent: Place } | undefined

/** The current position of a walk, shown as code: `args[0].options["a b"].get("key")`. */
export class ValuePath {
  readonly #root: string
  place: Place

  constructor(root: string) {
    this.#root = root
  }

  enter(step: Step): void {
    this.place = { step, parent: this.place }
  }

  leave(): void {
    this.place = this.place?.parent
  }

  show(): string {
    const steps: string[] = []
    for (let at = this.place; at !== undefined; at = at.parent) steps.push(showStep(at.step))
    steps.reverse()
    if (steps.length > 2 * STEPS_SHOWN) steps.splice(STEPS_SHOWN, steps.length - 2 * STEPS_SHOWN, '…')
    return this.#root + steps.join('')
  }
}

function showStep(step: Step): string {
  if ('index' in step) return `[${step.index}]`
  if ('itemOf' in step) return `.get(${showKey(step.itemOf)})`
  if ('among' in step) return `.${step.among}()`
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(step.property) && step.property.length <= MAX_KEY_SHOWN
    ? `.${step.property}`
    : `[${showKey(step.property)}]`
}

function showKey(key: unknown): string {
  if (typeof key === 'string')
    return JSON.stringify(key.length > MAX_KEY_SHOWN ? `${key.slice(0, MAX_KEY_SHOWN)}…` : key)
  if (isObject(key)) return 'an object'
  return typeof key === 'bigint' ? `${key}n` : String(key)
}
