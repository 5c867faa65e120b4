// Stands for a payment provider and a warehouse. The key and the items of an order choose what goes wrong.
import { createServer, type Server } from 'node:http'
import { json } from 'node:stream/consumers'

interface Request {
  order: string
  item?: string
  cents?: number
}

export function createProvider(report: (line: string) => void): Server {
  const statusByKey = new Map<unknown, number>()
  const charged = new Set<string>()

  function perform(path: string | undefined, { order, item, cents }: Request): number {
    if (path === '/charges') {
      if (order === 'no-credit') return 422
      charged.add(order)
      report(`order ${order}: charged ${cents}`)
    } else if (path === '/parcels') {
      if (item === 'sold-out') return 422
      report(`order ${order}: shipped ${item}`)
    } else if (charged.delete(order)) {
      report(`order ${order}: refunded ${cents}`)
    }
    return 200
  }

  function answer(path: string | undefined, key: unknown, request: Request): number {
    const isRepeat = statusByKey.has(key)
    if (!isRepeat) statusByKey.set(key, perform(path, request))
    // The card is charged, but the caller does not learn of it.
    const isLost = path === '/charges' && (request.order === 'no-answer' || (request.order === 'flaky' && !isRepeat))
    return isLost ? 504 : statusByKey.get(key)!
  }

  return createServer((request, response) => {
    json(request).then(
      (body) => response.writeHead(answer(request.url, request.headers['idempotency-key'], body as Request)).end(),
      () => response.writeHead(400).end('the body is not JSON'),
    )
  })
}

if (import.meta.main) createProvider(console.log).listen(8090, '127.0.0.1')
