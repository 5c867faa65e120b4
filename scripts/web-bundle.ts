// Builds greenroom/web: one module for browsers, from the same wire code that Node runs. What that code takes from
// Node is replaced with the files in web/shims.
import { join } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { transformSync } from 'rolldown/utils'
import { process as pageProcess } from '../web/shims/globals.ts'
import { types } from '../web/shims/util.ts'
import { forSafari, SAFARI } from './bundle/for-safari.ts'
import { packageList } from './bundle/package-list.ts'
import { root } from './run-command.ts'

const shim = (name: string): string => join(root, 'web', 'shims', `${name}.ts`)

const REPLACED = new Map([
  ['node:async_hooks', shim('async-hooks')],
  ['node:crypto', shim('crypto')],
  ['node:stream', shim('absent')],
  ['node:timers/promises', shim('timers')],
  ['node:util', shim('util')],
  [join(root, 'node/actor/contain-failure.ts'), shim('contain-failure')],
  [join(root, 'node/actor/log.ts'), shim('absent')],
  [join(root, 'node/actor/warn-rarely.ts'), shim('warn-rarely')],
  [join(root, 'node/async/transient-map.ts'), shim('absent')],
  [join(root, 'node/errors/error-source.ts'), shim('absent')],
  [join(root, 'node/history/history-writer.ts'), shim('absent')],
  [join(root, 'node/network/libp2p-internals/fast-path/on-bytes.ts'), shim('on-bytes')],
  [join(root, 'node/network/libp2p-internals/warn-missing.ts'), shim('absent')],
  [join(root, 'node/scopes/advise-detach.ts'), shim('absent')],
  [join(root, 'node/scopes/holds.ts'), shim('holds')],
  [join(root, 'node/scopes/waits.ts'), shim('absent')],
  [join(root, 'node/system/early-gc.ts'), shim('absent')],
  [join(root, 'node/system/heap-size.ts'), shim('absent')],
  [join(root, 'node/system/release-floor.ts'), shim('absent')],
  [join(root, 'rpc/access/loans.ts'), shim('absent')],
  [join(root, 'rpc/access/users.ts'), shim('absent')],
  [join(root, 'rpc/codec/compile-shape.ts'), shim('absent')],
  [join(root, 'rpc/codec/read-text.ts'), shim('read-text')],
  [join(root, 'rpc/codec/record-walks.ts'), shim('absent')],
  [join(root, 'rpc/stats/stats.ts'), shim('stats')],
  [join(root, 'rpc/streams/destroyable.ts'), shim('absent')],
  [join(root, 'rpc/streams/trailing-bytes.ts'), shim('absent')],
  [join(root, 'rpc/wire/check-readable.ts'), shim('absent')],
  [join(root, 'rpc/wire/frame-timeout.ts'), shim('absent')],
  [join(root, 'rpc/wire/lane-frame-reader.ts'), shim('absent')],
])
const GLOBALS = ['Buffer', 'Float16Array', 'process', 'setTimeout', 'clearTimeout', 'setImmediate', 'queueMicrotask']

const forBrowsers: Plugin = {
  name: 'for-browsers',
  resolveId(source, importer = '') {
    const replacement = REPLACED.get(source.startsWith('.') ? join(importer, '..', source) : source)
    // Tree shaking must remove the other imports from Node.
    return replacement ?? (source.startsWith('node:') ? { id: source, external: true, moduleSideEffects: false } : null)
  },
  transform(code, id) {
    // Packages have their own support for browsers.
    if (!id.endsWith('.ts')) return null
    const inject = Object.fromEntries(GLOBALS.map((name) => [name, [shim('globals'), name] as [string, string]]))
    inject['Error.isError'] = [shim('util'), 'isError']
    const { code: injected, errors } = transformSync(id, code, { inject })
    if (errors.length > 0) throw errors[0]
    return { code: injected, moduleSideEffects: false }
  },
  renderChunk(code, { imports }) {
    const members = [...code.matchAll(/(?<![.\w])(types|process)(?:\$\d+)?\.(\w+)\(/g)]
    const unknown = members.filter(([, object, name = '']) => !(name in (object === 'types' ? types : pageProcess)))
    const missing = [...imports, ...unknown.map(([, object, name]) => `${object}.${name}`)]
    if (missing.length > 0)
      this.error(`greenroom/web lacks ${missing.join(', ')}: avoid that in code that pages share, or extend web/shims`)
  },
}

/**
 * Node prints the source line of an uncaught error, unless that line has this mark. So the bundle becomes one marked
 * line. Short lines would cost each page about 1 kB with gzip.
 */
const hideSourceLine: Plugin = {
  name: 'hide-source-line',
  generateBundle(_options, files) {
    for (const chunk of Object.values(files).filter((file) => file.type === 'chunk')) {
      // Minified code has line breaks only in template literals. An escape means the same there, except in raw text.
      if (/String\.raw`[^`]*\n/.test(chunk.code))
        this.error('greenroom/web must fit on one line: avoid line breaks in String.raw')
      chunk.code = `${chunk.code.trimEnd().replaceAll('\n', '\\n')}//node-do-not-add-exception-line`
    }
  },
}

/** Writes `index.js` and the licences of the packages in it to a folder. */
export async function writeWebBundle(to: string): Promise<void> {
  const bundle = await rolldown({
    input: join(root, 'web', 'index.ts'),
    platform: 'browser',
    optimization: { inlineConst: { mode: 'all', pass: 3 } },
    plugins: [forBrowsers, forSafari, hideSourceLine, packageList()],
    // A page calls only a few of the built-ins that its modules define.
    treeshake: { manualPureFunctions: ['defineBuiltin', 'unchecked', 'returns', 'orElse'] },
    transform: {
      target: SAFARI,
      // The symbols that compilers use for `using` where a browser has none.
      define: Object.fromEntries(
        ['dispose', 'asyncDispose'].map((name) => [
          `Symbol.${name}`,
          `(globalThis.Symbol.${name} ?? Symbol.for('Symbol.${name}'))`,
        ]),
      ),
    },
  })
  try {
    await bundle.write({ dir: to, format: 'esm', minify: true, comments: false, codeSplitting: false })
  } finally {
    await bundle.close()
  }
}
