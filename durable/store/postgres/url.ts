// The syntax of a PostgreSQL URL. `URL` cannot read it, because it may have several hosts or none.
// Every actor loads this file. The meaning of the parameters is in settings.ts.

export interface PostgresUrl {
  /** The URL for messages: without passwords, and with only the parameters that say where the store is. */
  readonly shown: string
  /** Decoded, under libpq's names. The parts before `?` are `user`, `password`, `host`, `port` and `dbname`. */
  readonly parts: ReadonlyMap<string, string>
  /** Decoded, in the order of the URL. A parameter without `=` has no value. */
  readonly parameters: readonly (readonly [name: string, value: string | undefined])[]
}

/** Finds a password that a wrong separator has made a part of another value. */
export const MISPLACED_PASSWORD = /(?:password|passwd|pwd)\s*=/i

const FORM = /^(postgres(?:ql)?):\/\/(?:([^/:?#]*)(?::([^/]*))?@)?([^/?]*)(\/[^?]*)?(?:\?(.*))?$/is
const HOST_AND_PORT = /^(?:\[([\da-f:.]+(?:%[\w.-]+)?)\]|([^\s:[\]@#&;=\\]*))(?::(\d*))?$/i
const SHOWN = new Set(['host', 'hostaddr', 'port', 'dbname', 'service', 'schema'])
const SECRET = new Set(['password', 'sslpassword'])
/** An @ in any other parameter is more likely the end of a password that contains a slash. */
const MAY_HAVE_AT = /^(?:user|host|options|application_name|passfile|sslrootcert|sslcert|sslkey)$/

/** Returns undefined if the URL is malformed, or if a part of its password could be taken for something else. */
export function parsePostgresUrl(text: string): PostgresUrl | undefined {
  const match = FORM.exec(text.replaceAll(/[\t\r\n]/g, ''))
  if (match === null || /\0|%00/.test(text)) return undefined
  const [, scheme = '', user = '', password = '', authority = '', path = '', query = ''] = match
  const servers = splitServers(authority)
  const pairs = query.split('&').filter(Boolean).map(splitPair)
  if (servers === undefined || /[@#=]/.test(path) || /\?\w+=/.test(password) || !pairs.every(isClear)) return undefined
  if ([user, authority, path].some((part) => MISPLACED_PASSWORD.test(decode(part)))) return undefined

  const parts = { user: decode(user), password: decode(password), ...servers, dbname: decode(path.slice(1)) }
  const shownQuery = pairs.filter(([name, value]) => SHOWN.has(name) && value).map((pair) => pair.join('='))
  const login = user && `${showUser(user, password !== '')}@`
  return {
    shown: `${scheme.toLowerCase()}://${login}${authority}${path}${shownQuery.length > 0 ? '?' : ''}${shownQuery.join('&')}`,
    parts: new Map(Object.entries(parts).filter(([, value]) => value !== '')),
    parameters: pairs.map(([name, value]) => [name, value && decodeParameter(value)]),
  }
}

/** A user's name for messages. If the URL has no password, it may follow the name after a mistyped colon. */
export function showUser(user: string, hasPassword: boolean): string {
  return hasPassword ? user : user.replace(/(?:[:;,=&@\s]|%3A|%3B|%20).*/is, '…')
}

/** Turns `a:1,[::1]:2` into libpq's two lists. */
function splitServers(authority: string): { host: string; port: string } | undefined {
  const servers = authority.split(',').map((server) => HOST_AND_PORT.exec(server))
  if (!servers.every((server) => server !== null)) return undefined
  if (servers.some(([, , , port]) => Number(port) > 65_535)) return undefined
  return {
    host: servers.map(([, address, name = '']) => address?.replace('%25', '%') ?? decode(name)).join(),
    port: servers.map(([, , , port = '']) => port).join(),
  }
}

function splitPair(pair: string): [name: string, value: string | undefined] {
  const at = pair.indexOf('=')
  return at === -1 ? [decode(pair), undefined] : [decode(pair.slice(0, at)), pair.slice(at + 1)]
}

/** Whether a parameter cannot hold a stray part of a password. */
function isClear([name, value = '']: readonly [string, string | undefined]): boolean {
  if (SECRET.has(name)) return true
  if (/[@#]/.test(name) || value.includes('#') || MISPLACED_PASSWORD.test(decode(value))) return false
  if (value.includes('@') && !MAY_HAVE_AT.test(name)) return false
  return !(value.includes('=') && (SHOWN.has(name) || name === 'user'))
}

/** `URLSearchParams` writes a space as a plus sign, and node-postgres reads it so. */
function decodeParameter(value: string): string {
  return decode(value.replaceAll('+', ' '))
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    // As in node-postgres, a percent sign that starts no escape stands for itself.
    return text.replaceAll(/%[0-7]\d/g, decodeURIComponent)
  }
}
