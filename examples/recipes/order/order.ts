import { currentSignal, workflow } from 'greenroom'

const DAY = 86_400_000
const RETRY = {
  attempts: 4,
  timeoutMs: 10_000,
  delayMs: (error: Error) => (error.name === 'Refused' ? false : undefined),
}

interface Cart {
  items: string[]
  cents: number
}

export const order = workflow(import.meta, 'order', async (flow, cart: Cart) => {
  await using saga = new AsyncDisposableStack()
  function onFailure(name: string, path: string, body: object): void {
    const undo = () => flow.step(name, ({ id }) => post(path, id, body), { ...RETRY, attempts: Infinity })
    saga.defer(() => flow.shield(undo))
  }

  const payment = { order: flow.key, cents: cart.cents }
  onFailure('refund', '/refunds', payment)
  await flow.step('charge', ({ id }) => post('/charges', id, payment), RETRY)

  const isApproved = await flow.receive('approval', { timeoutMs: DAY })
  if (isApproved !== true) throw new Error('the order was not approved')

  onFailure('recall', '/recalls', { order: flow.key })
  const parcels = await flow.nursery('ship', async (nursery) => {
    for (const [line, item] of cart.items.entries()) await nursery.start(`line ${line + 1}`, parcel, flow.key, item)
  })

  saga.move() // The order is complete, so nothing is undone.
  return parcels
})

export const parcel = workflow(import.meta, 'parcel', async (flow, orderKey: string, item: string) => {
  await flow.step('send', ({ id }) => post('/parcels', id, { order: orderKey, item }), RETRY)
  return 'sent'
})

/** Throws `Refused` if the provider says no, and another error if it gives no clear answer. */
async function post(path: string, id: string, body: object): Promise<void> {
  const response = await fetch(new URL(path, process.env['PROVIDER_URL']), {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': id },
    body: JSON.stringify(body),
    signal: currentSignal(),
  })
  const error = new Error(`${path} has answered ${response.status} ${await response.text()}`.trim())
  if (response.status === 422) error.name = 'Refused'
  if (!response.ok) throw error
}
