const { Module } = process.getBuiltinModule('node:module')
const { join } = process.getBuiltinModule('node:path')

/**
 * Returns a module's namespace. This is how require() loads an ES module, but without the hooks of tsx, jest and Yarn,
 * which break that.
 */
export function importSync(specifier: string): Record<string, unknown> {
  const module = new Module('') as InstanceType<typeof Module> & { _compile(...args: string[]): void }
  const file = join(import.meta.dirname, `${encodeURIComponent(specifier)}.mjs`)
  module._compile(`export * as all from ${JSON.stringify(specifier)}`, file, 'module')
  return (module.exports as { all: Record<string, unknown> }).all
}
