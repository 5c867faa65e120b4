import { ActorDied, failAfter, findActor, InvalidArgument, RemoteActorError } from '../../index.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { decide, refusal } from '../../rpc/access/decide.ts'
import type { Right } from '../../rpc/access/rights.ts'
import { HeapAccount, HeapMeter, strangersBudget } from '../../rpc/codec/heap-budget.ts'
import { MAX_FIELDS_BYTES } from '../../rpc/wire/call-frame.ts'
import { isBuiltin } from '../../rpc/functions/define-builtin.ts'
import { CommandError, EXIT, reportOf } from '../kit/command-error.ts'
import { decodeRequest, encodeAs, formatOf } from './formats.ts'

/** Makes the call that a request describes, and returns the reply in the request's format. Never rejects. */
export async function answerRequest(request: Buffer, can: readonly Right[], timeoutMs: number): Promise<Buffer> {
  const heap = new HeapAccount(strangersBudget)
  try {
    screen(request, can)
    const meter = heap.meter()
    const { actor, functionId, args } = readRequest(decodeRequest(request, meter))
    heap.hold(meter.used)
    requireRight(can, `call ${functionId}`)
    const result = await failAfter(timeoutMs, async () => {
      await using portal = await findActor(actor)
      if (portal !== undefined) return await portal.call(functionId, ...args)
      throw new CommandError('NO_SUCH_ACTOR', EXIT.noActor, `no reachable actor is called ${showGiven(actor)}`)
    })
    return encodeAs(formatOf(request), { result })
  } catch (error) {
    return errorReply(request, error)
  } finally {
    heap.close()
  }
}

/** Checks the right before the arguments are decoded. @throws NotGranted, InvalidArgument */
function screen(request: Buffer, can: readonly Right[]): void {
  let fields: unknown
  try {
    fields = decodeRequest(request, new HeapMeter(MAX_FIELDS_BYTES), 'args')
  } catch {
    // Decoding the whole request reports the mistake at its true position.
    return
  }
  requireRight(can, `call ${readRequest(fields).functionId}`)
}

/** Describes what a function threw, or why it was not called. */
export function errorReply(request: Buffer, error: unknown): Buffer {
  const thrown = error instanceof RemoteActorError ? (error.cause ?? error) : error
  const { code, message } = reportOf(thrown instanceof Error ? thrown : error).error
  const name = thrown instanceof Error ? thrown.name : 'Error'
  const details = error instanceof ActorDied ? { mayHaveRun: error.mayHaveRun } : {}
  return encodeAs(formatOf(request), { error: { code, name, message, ...details } })
}

/** @throws NotGranted */
export function requireRight(can: readonly Right[], need: Right): void {
  const decision = decide({ role: 'guest', permits: [{ id: 'nng', can, expires: Infinity }] }, need, Date.now())
  if (!decision.allowed) throw refusal(need, decision, (right) => `start 'greenroom nng' with --can ${right}`)
}

function readRequest(value: unknown): { actor: string; functionId: string; args: readonly unknown[] } {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    throw invalid('the request must be an object')
  const { actor, function: functionId, args = null, ...rest } = value as Record<string, unknown>
  const [unknown] = Object.keys(rest)
  if (unknown !== undefined) throw invalid(`a request has no field ${showGiven(unknown)}`)
  if (typeof actor !== 'string') throw invalid(`"actor" must be an actor's name`)
  if (typeof functionId !== 'string' || !functionId.includes('#') || isBuiltin(functionId))
    throw invalid('"function" must name an exposed function, as namespace#name')
  if (args !== null && !Array.isArray(args)) throw invalid('"args" must be an array')
  return { actor, functionId, args: (args ?? []) as unknown[] }
}

function invalid(why: string): InvalidArgument {
  return new InvalidArgument(`${why}: send one like {"actor":"shop","function":"shop#price","args":[14]}`)
}
