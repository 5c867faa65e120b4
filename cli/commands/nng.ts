import { once } from 'node:events'
import { onlyAGuest, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { guestInvitationOf, readJoinTarget } from '../../discovery/admission/join-target.ts'
import { currentSignal, run, topic } from '../../index.ts'
import type { SpEndpoint } from '../../node/network/transports/transport-addresses.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { readTopicName } from '../../patterns/topic/topic-name.ts'
import type { Right } from '../../rpc/access/rights.ts'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import { readRights } from '../kit/input/read-rights.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { answerRequest, requireRight } from '../nng/answer-request.ts'
import { MAX_NNG_REQUEST_BYTES, NNG_CALL_MS } from '../nng/limits.ts'
import { listenLocally, type LocalServer, readLocalEndpoint } from '../nng/local-endpoint.ts'
import { PubSocket } from '../nng/pub-socket.ts'
import { RepSocket } from '../nng/rep-socket.ts'
import { openOutput } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import type { NngOptions } from '../declare/nng.ts'

interface Plan {
  readonly rep: SpEndpoint | undefined
  readonly pub: SpEndpoint | undefined
  readonly can: readonly Right[]
  readonly topics: readonly string[]
}

/** Serves nanomsg clients until a signal arrives. It joins as a root, so it outlasts every other member's restart. */
export async function nng(options: NngOptions['nng']): Promise<void> {
  const plan = readPlan(options)
  const mesh = chooseMesh(options)
  // Joining an unknown mesh would found it.
  if ((await secretHere(mesh)) === undefined) {
    if ((await guestInvitationOf(readJoinTarget(mesh))) !== undefined) throw onlyAGuest(mesh, 'the bridge')
    const why = `this machine is not in mesh '${mesh}': run 'greenroom up --mesh ${mesh}' or 'greenroom join <invitation>'`
    throw new CommandError('NOBODY_THERE', EXIT.unreachable, why, { mesh })
  }
  const { name, profile, history = false } = options
  await run(async () => await serve(plan, options), {
    mesh,
    name,
    history,
    ...(profile === undefined ? {} : { profile }),
  })
}

async function serve(
  { rep, pub, can, topics }: Plan,
  { format, json, timeout = NNG_CALL_MS }: NngOptions['nng'],
): Promise<void> {
  const output = openOutput(json === true)
  const scope = currentScope()
  const stopped = once(currentSignal(), 'abort')
  const warn = (text: string): void => output.note(visible(text))
  const onViolation = ({ message }: Error): void => warn(`closed a connection: ${message}`)
  const replies = new RepSocket(
    async (request) => await scope.run(async () => await answerRequest(request, can, timeout)),
  )
  const publisher = new PubSocket(format, warn)
  const subscriptions = await Promise.all(
    topics.map(
      async (name) =>
        await topic(name).subscribe({
          onLag: (missed) => warn(`${missed === Infinity ? 'some' : missed} messages of ${name} were lost`),
        }),
    ),
  )
  const servers: { rep?: LocalServer; pub?: LocalServer } = {}
  try {
    if (rep !== undefined)
      servers.rep = await listenLocally(rep, {
        protocol: 'REP',
        maxBytes: MAX_NNG_REQUEST_BYTES,
        onPipe: (pipe) => replies.add(pipe),
        onViolation,
      })
    if (pub !== undefined)
      servers.pub = await listenLocally(pub, {
        protocol: 'PUB',
        maxBytes: 0,
        onPipe: (pipe) => publisher.add(pipe),
        onViolation,
      })
    if (output.json) await output.item({ rep: servers.rep?.url, pub: servers.pub?.url, can, topics })
    else {
      if (servers.rep) await output.line(`answering requests on ${servers.rep.url}`)
      if (servers.pub) await output.line(`publishing ${visible(topics.join(', '))} on ${servers.pub.url}`)
    }
    await scope.checkpoint()
    await Promise.all([stopped, ...topics.map(async (name, i) => await publisher.forward(name, subscriptions[i]!))])
  } finally {
    await servers.rep?.close()
    await servers.pub?.close()
  }
}

function readPlan(options: NngOptions['nng']): Plan {
  const rep = options.rep === undefined ? undefined : readLocalEndpoint(options.rep, '--rep')
  const pub = options.pub === undefined ? undefined : readLocalEndpoint(options.pub, '--pub')
  if ((rep ?? pub) === undefined) throw badOption('give --rep, --pub or both, as in --rep tcp://127.0.0.1:5555')
  if (options.can === undefined)
    throw badOption(
      "--can is required, because nanomsg has no authentication: say what clients may do, as in --can 'call shop#price'",
    )
  const can = readRights(options.can, '--can')
  if (rep !== undefined && !can.some((right) => right.startsWith('call ')))
    throw badOption("--rep needs a right to call, as in --can 'call shop#price'")
  if (pub === undefined && options.topic !== undefined) throw badOption('--topic requires --pub')
  return { rep, pub, can, topics: pub === undefined ? [] : readTopics(options.topic, can) }
}

function readTopics(given: readonly string[] | undefined, can: readonly Right[]): string[] {
  const allowed = can.flatMap((right) => /^subscribe (.+)/.exec(right)?.[1] ?? [])
  if (allowed.length === 0) throw badOption("--pub needs a right to subscribe, as in --can 'subscribe prices'")
  if (given === undefined && allowed.some((name) => name.endsWith('*')))
    throw badOption('a wildcard cannot be subscribed to: name each topic with --topic')
  const topics = [...new Set((given ?? allowed).map(readTopicName))]
  for (const name of topics) requireRight(can, `subscribe ${name}`)
  for (const name of topics) {
    // SUB filters by prefix, and a space ends the name.
    const longer = topics.find((other) => other.startsWith(`${name} `))
    if (longer !== undefined)
      throw badOption(
        `a subscriber of '${name}' would also get '${longer}': rename one of them, or give each a bridge of its own`,
      )
  }
  return topics
}
