// Types that find mistakes in the use of a kind. Where a type is unknown or generic they accept anything, because such
// a program may be right.
// oxlint-disable typescript/no-explicit-any

/** The functions of a kind whose type does not list them. */
export type AnyFunctions = Record<string, any>

/** The arguments that follow `self`. */
export type ArgumentsOf<Fn> = unknown extends Fn
  ? any[]
  : Fn extends (self: never, ...args: infer Args) => unknown
    ? Args
    : any[]

/**
 * A function of a kind. Types cannot tell two functions with the same parameters apart, so only the arguments are compared.
 * The test is in the type of `self`, where TypeScript resolves generic arguments by their constraint.
 */
export type ListedFunction<Self, Listed, Args extends unknown[], Result> = (
  self: unknown extends Listed ? Self : SelfIfListed<Self, Listed, Args>,
  ...args: Args
) => Result

type SelfIfListed<Self, Listed, Args extends unknown[]> = Args extends unknown
  ? number extends Args['length']
    ? Self
    : Args extends Listed
      ? Self
      : 'add this function to those given to entity()'
  : never

/** Adds to the options of `entity` that the last migration must return the state. */
export type LastMigrationCheck<State, Migrations> = Migrations extends readonly [...unknown[], infer Last]
  ? Last extends Step<infer Old, infer New> | { readonly state: Step<infer Old, infer New> }
    ? MustReturnState<State, Old, New>
    : unknown
  : unknown

type Step<Old, New> = (old: Old) => New

type MustReturnState<State, Old, New> = [object] extends [New]
  ? unknown
  : [string] extends [keyof New]
    ? unknown
    : [IsSpread<State, Old, New>] extends [true]
      ? EndsWith<State | Partial<Widened<State>>>
      : EndsWith<State | Widened<State>>

type EndsWith<New> = readonly [...unknown[], Step<never, New> | { readonly state: Step<never, New> }]

/** Whether it adds fields of the state to the old ones, as `{ ...old, items: [] }` does. Its type may omit some of those. */
type IsSpread<State, Old, New> = unknown extends Old
  ? false
  : [Old] extends [New]
    ? false
    : [New, keyof New] extends [Old, keyof Old | keyof State]
      ? true
      : false

/** A literal that a migration returns has a wider type than the state's, such as `string` for `'open'`. */
type Widened<T> = T extends string
  ? string
  : T extends number
    ? number
    : T extends boolean
      ? boolean
      : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | Date | ArrayBufferView
        ? object
        : T extends readonly (infer Item)[]
          ? readonly Widened<Item>[]
          : { readonly [Key in keyof T]: Widened<T[Key]> }
