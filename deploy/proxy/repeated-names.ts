import * as shape from '../../node/input/shapes.ts'

const MATCHER = shape.object({
  host: shape.optional(shape.list(shape.string)),
  path: shape.optional(shape.unchecked()),
})
const ROUTE = shape.object({
  match: shape.optional(shape.list(MATCHER)),
  handle: shape.optional(shape.list(shape.unchecked())),
})
const SERVERS = shape.entries(shape.object({ routes: shape.optional(shape.list(ROUTE)) }))
const CONFIG = shape.object({ apps: shape.object({ http: shape.object({ servers: SERVERS }) }) })

/**
 * The names that have two sites on one port. Caddy refuses that only if both are spelled alike. With `a.com` and
 * `https://a.com`, the first hides the second.
 *
 * @param config in Caddy's JSON form
 */
export function repeatedNames(config: unknown): string[] {
  const servers = shape.tryRead(CONFIG, config)?.apps.http.servers ?? []
  return servers.flatMap(([, { routes = [] }]) => {
    // Neighbouring sites of one name share a route, in which each has one handler.
    const sites = routes.flatMap(({ match = [], handle = [] }) => handle.flatMap(() => match))
    const wholeSites = sites.filter(({ path }) => path === undefined)
    const names = wholeSites.flatMap(({ host = [] }) => host).map((name) => name.toLowerCase())
    return names.filter((name, index) => names.indexOf(name) < index)
  })
}
