// Writes the files that require('greenroom') resolves to. They load the same ES modules as import does, so a process has one
// copy of the library. Tools that replace Node's require() fail on those modules, and get an error that names the cure.
import { writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { NODE_ENTRIES } from './bundle/node-entries.ts'

const JEST = 'greenroom is an ES module: run jest with NODE_OPTIONS=--experimental-vm-modules, and load it with import'
const COMPILER =
  'greenroom is an ES module, and a loader such as tsx has compiled it to CommonJS: set "type": "module" in package.json, or give the files that import greenroom the extension .mts'

const NOT_EXTERNAL =
  "greenroom cannot run from inside this bundle: add serverExternalPackages: ['greenroom'] to next.config, and import it only in the Node.js runtime. With another framework, mark it as external"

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
  // Next.js resolves to this file if it bundles greenroom. It cannot compile the real modules, so their check would never run.
  // As CommonJS, it may be imported by any name.
  writeFileSync(
    join(dist, 'not-external.cjs'),
    `module.exports = refuse()\nfunction refuse() { throw new Error(${JSON.stringify(NOT_EXTERNAL)}) }\n`,
  )
  for (const name of NODE_ENTRIES) {
    const bundled = posix.relative(posix.dirname(name), `boot/${name}.mjs`)
    writeFileSync(join(dist, `${name}.cjs`), entry(`./${bundled}`))
    writeFileSync(join(dist, `${name}.d.cts`), `export * from './${posix.basename(name)}.js'\n`)
  }
}
