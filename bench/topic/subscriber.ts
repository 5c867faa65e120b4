// A root that subscribes both to topics and to NATS. It checks each burst for gaps, and answers its last message.
// After the last of the timed records, it sends their delays to its parent.
import { once } from 'node:events'
import { run, topic } from '../../index.ts'
import { connectNats } from './nats.ts'
import { leftAfter, MESH, type Price, sharedNow } from './workload.ts'

let expected = -1
const delays: number[] = []

function isLast(left: number): boolean {
  if (expected >= 0 && left !== expected) throw new Error(`expected message ${expected}, got ${left}`)
  expected = left - 1
  return left === 0
}

async function answer<T>(messages: AsyncIterable<T>, leftOf: (message: T) => number): Promise<void> {
  const done = topic('done')
  for await (const message of messages) if (isLast(leftOf(message))) await done.publish(null)
}

function noteDelay({ at, left }: Price): void {
  delays.push(sharedNow() - at)
  if (isLast(left)) process.send?.(delays.splice(0))
}

async function noteDelays(messages: AsyncIterable<Price>): Promise<void> {
  for await (const message of messages) noteDelay(message)
}

const disconnected = once(process, 'disconnect')
const nats = await connectNats(process.argv[2]!, process.argv[3]!)
// Callbacks are faster than this client's iterators.
nats.subscribe('records', { callback: (_, message) => isLast((message.json() as Price).left) && nats.publish('done') })
nats.subscribe('bytes', { callback: (_, message) => isLast(leftAfter(message.data)) && nats.publish('done') })
nats.subscribe('timed', { callback: (_, message) => noteDelay(message.json() as Price) })
await nats.flush()
await run(
  async () => {
    await using records = await topic<Price>('records').subscribe()
    await using bytes = await topic<Uint8Array>('bytes').subscribe()
    await using timed = await topic<Price>('timed').subscribe()
    process.send?.('ready')
    await Promise.race([disconnected, answer(records, ({ left }) => left), answer(bytes, leftAfter), noteDelays(timed)])
  },
  { mesh: MESH, profile: 'lan' },
)
await nats.close()
