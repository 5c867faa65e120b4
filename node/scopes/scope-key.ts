/**
 * Names a value that scopes inherit, like a context of Effection. Use it with `CancelScope.get` and `set`.
 *
 * The key holds the values, so they add nothing to the size of a scope or to the time that it takes to create one.
 */
export class ScopeKey<T> {
  /** By the scope on which each was set. Undefined until one is set, so that reading an unused key costs no search. */
  values: WeakMap<object, T> | undefined
}
