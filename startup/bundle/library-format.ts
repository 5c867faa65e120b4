// What the build and the loader agree on.

/** In `library.js`, this goes before each module. The first line is `//` and the JSON list of their paths. */
export const MODULE_MARK = '\n//# module\n'

/** Lists the installed modules that the bundle has copied, with their checksums. */
export const SOURCES_FILE = 'sources.json'
