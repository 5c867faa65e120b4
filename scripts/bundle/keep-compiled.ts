// Imported first by what starts from the bundle: has Node keep what it compiles.

// as in cached-script.ts, an import would cost more than it gives
const { enableCompileCache } = process.getBuiltinModule('node:module')
const { fileURLToPath } = process.getBuiltinModule('node:url')

const { directory } = enableCompileCache(fileURLToPath(new URL('./compile-cache', import.meta.url)))
// a package that somebody else has installed: each user has a cache of their own
if (directory === undefined) {
  const { homedir } = process.getBuiltinModule('node:os')
  const { join } = process.getBuiltinModule('node:path')
  enableCompileCache(join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'greenroom'))
}
