// Keeps the bundles for browsers within what Safari 17.4 runs. A target only lowers syntax, so built-ins need a check.
import type { Plugin } from 'rolldown'
import { minifySync } from 'rolldown/utils'

export const SAFARI = 'safari17.4'

const ITERATOR_HELPERS = 'map|filter|take|drop|flatMap|reduce|toArray|forEach|some|every|find'

/** Uses of newer built-ins, in code without comments and needless spaces. web/shims supplies `Float16Array`. */
const NEWER_BUILTINS = [
  /\.(getOrInsert|getOrInsertComputed|toBase64|toHex|setFromBase64|setFromHex|fromBase64|fromHex)\(/,
  /\.(union|intersection|difference|symmetricDifference|isSubsetOf|isSupersetOf|isDisjointFrom)\(/,
  /\b(RegExp\.escape|Error\.isError|Promise\.try|URL\.parse|Math\.(sumPrecise|f16round)|JSON\.(rawJSON|isRawJSON))\b/,
  /\b(new |instanceof |extends )(Iterator|(Async)?DisposableStack|SuppressedError)\b/,
  /(?<![\w.'"`])(Iterator|Temporal)\.\w+/,
  /(?<!globalThis\.)(?<![\w'"`])Symbol\.(dispose|asyncDispose)\b/,
  new RegExp(String.raw`\.((keys|values|entries)\(\)|matchAll\([^()]*\))\.(${ITERATOR_HELPERS})\(`),
]

/** Fails the build if the code that is left of one of our modules uses a built-in that is too new. */
export const forSafari: Plugin = {
  name: 'for-safari',
  renderChunk(_code, { modules }) {
    const faults = Object.entries(modules)
      .filter(([id]) => isChecked(id))
      .flatMap(([id, { code }]) => newerBuiltins(code ?? '').map((use) => `${use} in ${id}`))
    if (faults.length > 0) this.error(`Safari 17.4 must run this bundle, so avoid: ${faults.join(', ')}`)
  },
}

/** Packages and shims test for a built-in before they use it. */
function isChecked(id: string): boolean {
  return /\.tsx?$/.test(id) && !/[\\/](node_modules|shims)[\\/]/.test(id)
}

function newerBuiltins(code: string): string[] {
  const bare = minifySync('module.js', code, { compress: false, mangle: false }).code
  return NEWER_BUILTINS.flatMap((pattern) => pattern.exec(bare)?.[0] ?? [])
}
