export interface ValueSource {
  value(): unknown
}
export type Build = new (source: ValueSource) => object

let serial = 0

/**
 * V8 builds objects several times faster in a function that sees only one key set. The keys are passed as arguments, so
 * no text from a peer becomes code.
 */
export function compileShape(keys: readonly string[]): Build | undefined {
  const names = keys.map((_, i) => `k${i}`)
  const fields = names.map((name) => `this[${name}] = source.value()`)
  try {
    // Functions with equal text would share their type feedback, so each is numbered.
    // oxlint-disable-next-line typescript/no-implied-eval -- the text depends only on the number of keys
    const bind = new Function(...names, `return function (source) { ${fields.join(';')} } // ${serial++}`)
    // V8 specialises a store only for the interned copy of a key, which `Object.keys` returns.
    const build = (bind as (...keys: string[]) => Build)(...keys.flatMap((key) => Object.keys({ [key]: 0 })))
    // A constructor keeps all fields inside the object. With this prototype, it makes plain objects.
    build.prototype = Object.prototype
    return build
  } catch {
    // A content security policy or a Node flag forbids it.
    return undefined
  }
}
