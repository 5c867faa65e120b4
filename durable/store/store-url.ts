// A store's URL may hold a password, so no message here repeats what it was given.
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { unquote } from '../../node/input/unquote.ts'
import { MISPLACED_PASSWORD, parsePostgresUrl } from './postgres/url.ts'

const FORMS = 'sqlite:PATH, postgres://USER:PASSWORD@HOST/DATABASE, memory:, or the file: URL of a module'
const DATABASE_FILE = /^(?:[a-z]:)?[^:@=]*\.(?:db|sqlite)3?$/i

/**
 * Checks a store's URL, and makes its path absolute.
 *
 * @param what names the value in errors, such as `GREENROOM_STORE`
 * @throws InvalidArgument
 */
export function readStoreUrl(given: unknown, what: string): string {
  const refuse = (why: string): never => {
    throw new InvalidArgument(`${what} ${why}`)
  }
  if (typeof given !== 'string' && !(given instanceof URL)) return refuse(`must be a string: use ${FORMS}`)
  const text = unquote(String(given))
  const [, scheme = '', rest = ''] = /^([a-z\d]+):(.*)$/is.exec(text) ?? []
  switch (scheme.toLowerCase()) {
    case 'memory':
      return rest === '' || rest === '//' ? 'memory:' : refuse("takes nothing after 'memory:'")
    case 'sqlite':
    case 'sqlite3': {
      const path = unquote(rest).replace(/^\/\/(?:\/(?=[a-z]:))?/i, '')
      if (path === ':memory:' || path === '/:memory:')
        return refuse("names no file: use 'memory:' for a store in memory")
      if (path === '' || /:\/\/|\?\w+=|\p{Cc}/u.test(path) || hasPassword(path))
        return refuse("needs only the path of a file after 'sqlite:', such as sqlite:shop.db")
      return `sqlite:${resolve(path.replace(/^~(?=[/\\])/, homedir))}`
    }
    case 'postgres':
    case 'postgresql':
      if (parsePostgresUrl(text) === undefined)
        return refuse(
          'is not a URL like postgres://USER:PASSWORD@HOST:5432/DATABASE?NAME=VALUE: check the port, put ? before the first parameter and & between parameters, and write @ / ? # = in a name or password as %40 %2F %3F %23 %3D',
        )
      if (!/^[\w-]{0,63}$/.test(storeSchema(text) ?? ''))
        return refuse('has an invalid schema: use 1 to 63 letters, digits, _ or -')
      return `${scheme.toLowerCase()}:${rest}`
    case 'file':
      if (DATABASE_FILE.test(rest)) return refuse(`names a database, but file: is for a module: use sqlite:${rest}`)
      if (hasPassword(rest.replace(/[?#].*/s, '')))
        return refuse("needs the path of a module after 'file:': put its options after a ?")
      return URL.parse(text, pathToFileURL(`${resolve()}/`).href)?.href ?? refuse('is not a valid file: URL')
    default:
      return refuse(DATABASE_FILE.test(text) ? `has no scheme: use sqlite:${text}` : `names no store: use ${FORMS}`)
  }
}

/** A store's URL for messages, without its password and options. */
export function showStore(url: string): string {
  if (url.startsWith('memory:')) return 'memory:'
  if (url.startsWith('sqlite:')) return url
  if (url.startsWith('file:')) return url.replace(/[?#].*/s, '')
  return parsePostgresUrl(url)?.shown ?? 'an invalid URL'
}

/** The `schema` parameter of a PostgreSQL URL. An empty one counts as absent. */
export function storeSchema(url: string): string | undefined {
  return parsePostgresUrl(url)?.parameters.findLast(([name]) => name === 'schema')?.[1] || undefined
}

/** The store of a named mesh on this machine. `greenroom leave` removes nothing in its folder. */
export function defaultStore(mesh: string): string {
  // Capitals are marked, because some file systems ignore case.
  return `sqlite:${join(meshPaths(mesh).state, 'entities', `${mesh.replaceAll(/[A-Z]/g, '+$&')}.db`)}`
}

/** Whether a path looks like a database's URL with a password. Messages show paths in full. */
function hasPassword(path: string): boolean {
  return /:[^/\\]*@/.test(path) || MISPLACED_PASSWORD.test(path)
}
