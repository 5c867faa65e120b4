// One host's part of the shop: a replica of each service, and a share of the customers.
import {
  currentActor,
  currentSignal,
  expose,
  failAfter,
  groupMembers,
  joinGroup,
  type Nursery,
  onDrain,
  openNursery,
  openPool,
  type Portal,
  sleep,
} from '../../../index.ts'
import { checkOut, orders, ownName, price, printReceipt, SERVICES, shop, stockLevels, use } from './shop.ts'

/** Customers of the whole shop in each wave. The branches share them, so the others take over from one that is lost. */
const CUSTOMERS = 20
const WAVE_MS = 200
/** How long a customer waits. It also bounds the calls in flight. */
const PATIENCE_MS = 2_000
/** Milliseconds between two looks at which branch is the oldest, and before a failed task starts again. */
const PAUSE_MS = 1_000
const LOOKS_TO_YIELD = 5

/** Runs until it is cancelled, or its host drains. The actor's statespace must have a `demoId`. */
export async function runBranch(): Promise<void> {
  await openNursery(
    async (nursery) => {
      // A host that stops must not wait for the demo.
      onDrain(() => nursery.cancel())
      // Joined first, so that branches which start together know the oldest before any of them prints.
      using _printer = joinGroup(ownName('printers'))
      const [catalogue] = await Promise.all(SERVICES.map(async (name) => await startService(nursery, name)))
      using _membership = joinGroup(ownName('shop'))
      nursery.start(() => keepTrying(() => watchStock(catalogue!)))
      nursery.start(() => keepTrying(printWhileOldest))
      await sendCustomers()
    },
    { strategy: 'one-for-one', maxRestarts: 100 },
  )
}

async function startService(nursery: Nursery, name: string): Promise<Portal> {
  return await nursery.startActor(`demo:${name}`, {
    modules: [shop],
    groups: [ownName(name)],
    statespace: { demoId: currentActor().statespace['demoId'] },
    startMethod: 'thread',
  })
}

/** A wave does not wait for the last one, so calls to a lost host hold up no others. */
async function sendCustomers(): Promise<void> {
  await openNursery(async (nursery) => {
    for (;;) {
      const demand = CUSTOMERS * (0.9 + 0.1 * Math.sin(Date.now() / 4_000))
      const share = demand / Math.max(1, groupMembers(ownName('shop')).length)
      for (let left = share; left > Math.random(); left--) nursery.start(() => logFailure(visit))
      await sleep(WAVE_MS)
    }
  })
}

/** One customer in ten buys. */
async function visit(): Promise<void> {
  const item = Math.floor(Math.random() * 500)
  await failAfter(PATIENCE_MS, async () => {
    if (Math.random() < 0.1) await use('checkout', (checkout) => checkout.run(checkOut, item))
    else await use('catalogue', (catalogue) => catalogue.run(price, item))
  })
}

async function watchStock(catalogue: Portal): Promise<void> {
  for await (const left of catalogue.run(stockLevels)) if (left < 5) currentActor().log.info(`${left} left in stock`)
}

/** Only the oldest branch prints receipts, so this work moves when its host is lost. */
async function printWhileOldest(): Promise<void> {
  const isOldest = (): boolean => groupMembers(ownName('printers'))[0]?.id === currentActor().id
  if (!isOldest()) return
  await openNursery(async (nursery) => {
    nursery.start(printReceipts)
    // A host that comes back briefly shows the branch that it had, so one look is not enough.
    for (let misses = 0; misses < LOOKS_TO_YIELD; misses = isOldest() ? 0 : misses + 1) await sleep(PAUSE_MS)
    nursery.cancel()
  })
}

async function printReceipts(): Promise<void> {
  await openPool({ name: 'demo:receipts', size: 1, modules: [shop], startMethod: 'thread' }, async (pool) => {
    await using sold = await orders().subscribe()
    // A subscription reports the messages that it has lost, and then goes on.
    await keepTrying(async () => {
      for (let order = await sold.next(); !order.done; order = await sold.next())
        await pool.run(printReceipt, order.value)
    })
  })
}

async function keepTrying(task: () => Promise<void>): Promise<never> {
  for (;;) {
    await logFailure(task)
    await sleep(PAUSE_MS)
  }
}

/** Work fails when a host is lost or an actor is killed, which is what the demo is there to show. */
async function logFailure(task: () => Promise<void>): Promise<void> {
  try {
    await task()
  } catch (error) {
    currentSignal().throwIfAborted()
    currentActor().log.info(String(error))
  }
}

expose(import.meta, { runBranch }, 'greenroom-demo')
