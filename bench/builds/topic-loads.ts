// One build's side of `compare-topics.ts`: a root that publishes, and four that subscribe. Its argument is an empty folder.
import { fork } from 'node:child_process'
import { on, once } from 'node:events'
import { currentSignal, run, topic } from '../../index.ts'

const SUBSCRIBERS = 4
const LOADS = {
  records: { count: 10_000, message: (i: number) => ({ symbol: 'TEA', cents: 250 + (i % 100), at: 1.7e12 + i }) },
  buffers: { count: 2_000, message: () => Buffer.allocUnsafe(1_024).fill(7) },
}

export type TopicLoad = keyof typeof LOADS

const [folder = '', role] = process.argv.slice(2)

/** Answers the name of a load with the milliseconds until each subscriber has received its burst. */
async function publishInTurns(): Promise<void> {
  const asked = on(process, 'message', { signal: currentSignal() })
  await using answers = await topic('done').subscribe()
  const subscribers = Array.from({ length: SUBSCRIBERS }, () => fork(import.meta.filename, [folder, 'subscriber']))
  await Promise.all(subscribers.map((subscriber) => once(subscriber, 'message')))
  for await (const [load] of asked) {
    const { count, message } = LOADS[load as TopicLoad]
    const [channel, start] = [topic(load), performance.now()]
    for (let i = 0; i < count; i++) await channel.publish(message(i))
    for (let i = 0; i < SUBSCRIBERS; i++) await answers.next()
    process.send!(performance.now() - start)
  }
}

async function subscribe(): Promise<void> {
  const disconnected = once(process, 'disconnect')
  await using records = await topic('records').subscribe()
  await using buffers = await topic('buffers').subscribe()
  process.send!('ready')
  await Promise.race([disconnected, answer(records, LOADS.records.count), answer(buffers, LOADS.buffers.count)])
}

async function answer(messages: AsyncIterable<unknown>, burst: number): Promise<void> {
  const done = topic('done')
  let received = 0
  for await (const _ of messages) {
    received += 1
    if (received % burst === 0) await done.publish(null)
  }
}

Object.assign(process.env, { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder })
await run(role === 'subscriber' ? subscribe : publishInTurns, { mesh: 'topics', profile: 'lan' })
