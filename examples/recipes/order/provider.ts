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
  const shipped = new Map<string, string[]>()
  const recalled = new Set<string>()

  function perform(path: string | undefined, { order, item, cents }: Request): number {
    if (path === '/charges') {
      if (order === 'no-credit') return 422
      charged.add(order)
      report(`order ${order}: charged ${cents}`)
    } else if (path === '/parcels') {
      // A request that was aborted can arrive after the recall.
      if (item === 'sold-out' || recalled.has(order)) return 422
      shipped.set(order, [...(shipped.get(order) ?? []), item!])
      report(`order ${order}: shipped ${item}`)
    } else if (path === '/recalls') {
      recalled.add(order)
      if (order === 'no-recall') return 422
      for (const sent of shipped.get(order) ?? []) report(`order ${order}: recalled ${sent}`)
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
