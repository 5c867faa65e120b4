import type { ServerResponse } from 'node:http'

/** Makes a response the last one on its connection, unless its headers are sent. */
export function makeLast(response: ServerResponse): void {
  if (response.headersSent || !response.shouldKeepAlive) return
  response.shouldKeepAlive = false
  // The program's own `Connection` header would overrule that. Proxies copy it from their upstream.
  const writeHead = response.writeHead.bind(response) as (...args: unknown[]) => ServerResponse
  response.writeHead = (...args: unknown[]) => {
    if (response.hasHeader('connection')) response.setHeader('Connection', 'close')
    return writeHead(...args.map(withClose))
  }
}

/** @param argument of `writeHead`, whose headers are an object, or a list in which each value follows its name */
function withClose(argument: unknown): unknown {
  if (typeof argument !== 'object' || argument === null) return argument
  if (Array.isArray(argument))
    return argument.map((item, at) => (at % 2 === 1 ? closing(argument[at - 1], item) : item))
  return Object.fromEntries(Object.entries(argument).map(([name, value]) => [name, closing(name, value)]))
}

function closing(name: unknown, value: unknown): unknown {
  return String(name).toLowerCase() === 'connection' ? 'close' : value
}
