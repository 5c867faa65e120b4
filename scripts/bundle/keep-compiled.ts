// Enables Node's compile cache. The bundle's entry points import this first.

// As in cached-script.ts, an import would slow start-up.
const { enableCompileCache } = process.getBuiltinModule('node:module')
const { fileURLToPath } = process.getBuiltinModule('node:url')

const { directory } = enableCompileCache(fileURLToPath(new URL('./compile-cache', import.meta.url)))
// The package folder is not writable, so use a per-user cache.
if (directory === undefined) {
  const { homedir } = process.getBuiltinModule('node:os')
  const { join } = process.getBuiltinModule('node:path')
  enableCompileCache(join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'greenroom'))
}
