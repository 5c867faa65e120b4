// Writes the files that require('greenroom') resolves to. They load the same ES modules as import does, so a process has one
// copy of the library. Tools that replace Node's require() fail on those modules, and get an error that names the cure.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

const JEST = 'greenroom is an ES module: run jest with NODE_OPTIONS=--experimental-vm-modules, and load it with import'
const COMPILER =
  'greenroom is an ES module, and a loader such as tsx has compiled it to CommonJS: set "type": "module" in package.json, or give the files that import greenroom the extension .mts'

const entry = (module: string): string => `try {
  module.exports = require('${module}')
} catch (cause) {
  if (typeof jest === 'object' && (cause.code === 'ERR_REQUIRE_ESM' || cause.name === 'SyntaxError'))
    throw new Error(${JSON.stringify(JEST)}, { cause })
  if (cause.code === 'ERR_PACKAGE_PATH_NOT_EXPORTED') throw new Error(${JSON.stringify(COMPILER)}, { cause })
  throw cause
}
// A compiled copy would run beside the one that an actor has started from.
if (typeof jest !== 'object' && !require('node:util').types.isModuleNamespaceObject(module.exports))
  throw new Error(${JSON.stringify(COMPILER)})
`

/** @param dist the folder of the compiled package */
export function writeRequireEntries(dist: string): void {
  const entries = [
    [dist, './boot/index.mjs'],
    [join(dist, 'testing'), '../boot/testing/index.mjs'],
  ] as const
  for (const [folder, module] of entries) {
    writeFileSync(join(folder, 'index.cjs'), entry(module))
    writeFileSync(join(folder, 'index.d.cts'), "export * from './index.js'\n")
  }
}
