import { InvalidArgument } from '../../node/errors/errors.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { MAX_REASON, requesterOf } from '../../nursery/runtime/requester.ts'
import { OneOffCommand } from '../process/one-off-command.ts'
import { type ExecEvent, readExecRequest } from '../records/exec-request.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { recordAct } from '../runtime/record-act.ts'

/** Serves `execInDeployment`. */
export async function* exec(
  deployer: Deployer,
  peer: string,
  name: string,
  given: unknown,
  input: unknown,
  interrupts: unknown,
  as: unknown,
): AsyncGenerator<ExecEvent> {
  const request = readExecRequest(given)
  if (!isStream<Uint8Array>(input) || !isStream(interrupts))
    throw new InvalidArgument('the input and the interrupts must be streams')
  const { context } = deployer.requireRunning(name)
  const by = requesterOf(deployer.runtime.discovery, peer, as)
  const what = truncate(context.filter(request.words.join(' ')), MAX_REASON)
  recordAct(deployer.runtime, { act: 'exec', subject: deployer.subject(name), by, what })

  const scope = new CancelScope(currentScope())
  const command = new OneOffCommand(context, request, input, scope)
  deployer.keepCopyFor(context, { ended: command.ended, cancel: (why) => scope.cancel(why) })
  // That stream fails only with the call, which ends the command.
  passInterrupts(interrupts, command).catch(() => {})
  try {
    yield* command.events()
  } finally {
    scope.cancel('its caller has gone')
    await command.ended
    scope.close()
  }
}

async function passInterrupts(interrupts: AsyncIterable<unknown>, command: OneOffCommand): Promise<void> {
  for await (const _interrupt of interrupts) command.interrupt()
}

function isStream<T>(value: unknown): value is AsyncIterable<T> {
  return Symbol.asyncIterator in Object(value)
}
