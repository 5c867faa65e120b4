import { addAbortSignal } from 'node:stream'
import { ActorDied, currentSignal, LimitExceeded, type Portal, sleep } from '../../index.ts'
import { MAX_TOPIC_MESSAGE_BYTES } from '../../patterns/topic/batch.ts'
import { flushAtRoot } from '../../patterns/topic/flush-at-root.ts'
import { Outbox } from '../../patterns/topic/outbox.ts'
import { readSubscription } from '../../patterns/topic/read-subscription.ts'
import { readTopicName } from '../../patterns/topic/topic-name.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { PUBLISH, TOPIC_MISSING_ROUTES } from '../../patterns/topic/builtins.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { readLines, readValue } from '../kit/input/read-input.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { withMesh, within } from '../kit/mesh/with-mesh.ts'
import { printable } from '../kit/output/show-value.ts'
import { visible } from '../kit/output/text.ts'
import { toJson } from '../kit/output/value.ts'
import { currentIo } from '../kit/io.ts'
import type { TopicOptions } from '../declare/topics.ts'

/** Milliseconds between the questions of `subscribe` for publishers without a route. */
const ROUTES_POLL_MS = 2_000
const STANDARD_INPUT = Symbol('standard input')

/** Publishes the arguments, and for `-` or no argument each line of the standard input. Returns the exit code. */
export async function publish(
  topic: string,
  texts: readonly string[],
  options: TopicOptions['publish'],
): Promise<number> {
  const name = readTopicName(topic)
  const json = options.json === true
  const given = (texts.length === 0 ? ['-'] : texts).map((text, i) => {
    if (text === '-') return STANDARD_INPUT
    return json ? readValue(text, `message ${i + 1}`) : text
  })
  if (given.indexOf(STANDARD_INPUT) !== given.lastIndexOf(STANDARD_INPUT))
    throw new CommandError('WRONG_USAGE', EXIT.usage, "the standard input can be read only once: give '-' once")
  const send = async (meshView: MeshView): Promise<void> => {
    const root = await chooseRoot(meshView)
    const outbox = new Outbox((publications) => ask(root, PUBLISH, publications))
    try {
      for (const message of given)
        await (message === STANDARD_INPUT ? publishLines(outbox, name, json) : outbox.add(name, message))
    } finally {
      // The messages before a bad line are still published.
      await outbox.sent()
      currentSignal().throwIfAborted()
      await outbox.flush()
      await flush(root)
    }
  }
  return await within(options.timeout, async () => await withMesh(options, send))
}

/** The root logs which others are silent, but the user of the command does not see that log. */
async function flush(root: Portal): Promise<void> {
  const { unconfirmed = 0, unasked = 0 } = (await flushAtRoot(ask(root, PUBLISH, [], true))) ?? {}
  const cause = `is frozen, dead or cut off from ${root.name}, whose log names it. 'greenroom doctor' checks the routes`
  if (unconfirmed > 0)
    throw new CommandError(
      'NOT_DELIVERED',
      EXIT.failed,
      `a subscriber has not confirmed the messages: its root ${cause}`,
    )
  if (unasked > 0) currentIo().stderr.write(`${visible(`a root that may have subscribers ${cause}`)}\n`)
}

async function publishLines(outbox: Outbox, topic: string, json: boolean): Promise<void> {
  const { stdin, stderr } = currentIo()
  if (stdin.isTTY) stderr.write('type one message per line; Ctrl-D ends the input\n')
  let number = 0
  for await (const line of readLines(addAbortSignal(currentSignal(), stdin), MAX_TOPIC_MESSAGE_BYTES)) {
    number += 1
    if (json && line.trim() === '') continue
    try {
      await outbox.add(topic, json ? readValue(line, `line ${number}`) : line)
    } catch (error) {
      if (!(error instanceof LimitExceeded)) throw error
      throw new CommandError('INPUT_TOO_LARGE', EXIT.usage, `line ${number}: ${error.message}`)
    }
  }
}

/** Prints a topic's messages, one per line. Returns the exit code, which is 1 if some were lost. */
export async function subscribe(topic: string, options: TopicOptions['subscribe']): Promise<number> {
  const name = readTopicName(topic)
  let left = options.first ?? Infinity
  let code: number = EXIT.done
  const follow = async (): Promise<number> =>
    await withMesh({ ...options, follow: true }, async (meshView, output) => {
      const root = await chooseRoot(meshView)
      const watching = new CancelScope(currentScope())
      // The subscription reports a lost root itself.
      watching.run(noteMissingRoutes, root, name, (text: string) => output.note(visible(text))).catch(() => {})
      try {
        await readSubscription(root, name, {
          onSubscribed: () => output.note(`subscribed to ${visible(name)}`),
          onLost: (count) => {
            output.note(
              count === Infinity ? 'an unknown number of messages may have been lost' : `${count} messages were lost`,
            )
            code = EXIT.failed
            left -= count
          },
          onMessage: async (message) => {
            await (output.json ? output.item(toJson(message)) : output.line(printable(message, true)))
            left -= 1
          },
          isDone: () => left <= 0,
        })
      } catch (error) {
        if (!(error instanceof ActorDied || isStopping(error))) throw error
        const why = `the subscription has ended, because its root ${visible(root.name)} is gone: subscribe again`
        throw new CommandError('NOBODY_THERE', EXIT.unreachable, why)
      } finally {
        watching.cancel('the subscription has ended')
        watching.close()
      }
      return code
    })
  return await within(options.timeout, follow)
}

/** Reports each publisher to which the root has no route, once for each outage, until it is cancelled. */
async function noteMissingRoutes(root: Portal, topic: string, note: (text: string) => void): Promise<never> {
  for (let known: readonly string[] = []; ;) {
    await sleep(ROUTES_POLL_MS)
    const reasons = await ask(root, TOPIC_MISSING_ROUTES, topic)
    for (const reason of reasons) if (!known.includes(reason)) note(`a publisher's messages do not arrive: ${reason}`)
    known = reasons
  }
}

/** The command does not join the mesh, so a root acts for it: the connected one, or else the oldest that can. */
async function chooseRoot(meshView: MeshView): Promise<Portal> {
  const gate = meshView.snapshot().self.id
  const roots = meshView.members().filter(({ parent }) => parent === null)
  if (meshView.isPartial) return meshView.observer.portal({ ...meshView.observer.via, addresses: [] })
  for (const root of roots.toSorted((a, b) => Number(b.id === gate) - Number(a.id === gate))) {
    const portal = meshView.portal(root)
    try {
      await ask(portal, PUBLISH, [])
      return portal
    } catch (error) {
      if (!(isStopping(error) || error instanceof ActorDied)) throw error
    }
  }
  throw new CommandError(
    'NOBODY_THERE',
    EXIT.unreachable,
    `each root of mesh '${meshView.mesh}' is stopping or cannot be reached: start one with 'greenroom up'`,
  )
}
