// The services of the demo's shop. They only pretend to work, and store nothing.
// This folder is shipped to hosts, so it imports only the library's main entry.
import {
  currentActor,
  expose,
  type ExposedModule,
  NotGranted,
  RemoteActorError,
  type Service,
  service,
  sleep,
  type Topic,
  topic,
} from '../../../index.ts'

export const SERVICES = ['catalogue', 'checkout', 'payments'] as const
type ServiceName = (typeof SERVICES)[number]

/** The ids of replicas that have refused this actor, because their hosts require grants. */
const refusing = new Set<string>()
const services = new Map<ServiceName, Service>()

/** The name of a group or topic. The demo's id keeps it apart from those of the mesh and of other demos. */
export function ownName(name: string): string {
  return `demo:${name}:${String(currentActor().statespace['demoId'])}`
}

export function orders(): Topic<number> {
  return topic(ownName('orders'))
}

/** Uses a service on any host. A replica that refuses is not asked again. */
export async function use<T>(name: ServiceName, call: (replicas: Service) => Promise<T>): Promise<T> {
  const replicas = services.getOrInsertComputed(name, () =>
    service(ownName(name), { where: ({ id }) => !refusing.has(id) }),
  )
  try {
    return await call(replicas)
  } catch (error) {
    if (error instanceof RemoteActorError && error.cause instanceof NotGranted) {
      refusing.add(error.origin.id)
      services.delete(name)
    }
    throw error
  }
}

export async function price(item: number): Promise<number> {
  await sleep(1 + 12 * Math.random() ** 4)
  currentActor().log.debug(`looked up item ${item}`)
  return 250 + 15 * item
}

/** Returns whether the card was accepted. */
async function charge(cents: number): Promise<boolean> {
  await sleep(15 + 60 * Math.random() ** 3)
  const isAccepted = Math.random() > 0.05
  currentActor().log.info(`${isAccepted ? 'charged' : 'the card was declined for'} ${(cents / 100).toFixed(2)}`)
  return isAccepted
}

export async function checkOut(item: number): Promise<void> {
  const cents = await use('catalogue', (catalogue) => catalogue.run(price, item))
  const isPaid = await use('payments', (payments) => payments.run(charge, cents))
  if (!isPaid) return
  await orders().publish(item)
  currentActor().log.info(`sold item ${item}`)
}

export async function printReceipt(item: number): Promise<void> {
  await sleep(5 + 20 * Math.random())
  currentActor().log.info(`printed a receipt for item ${item}`)
}

export async function* stockLevels(): AsyncGenerator<number> {
  for (;;) {
    await sleep(200)
    yield Math.floor(Math.random() * 100)
  }
}

export const shop: ExposedModule = expose(
  import.meta,
  { price, charge, checkOut, printReceipt, stockLevels },
  'greenroom-demo-shop',
)
