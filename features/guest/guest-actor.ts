import type { Discovery } from '../../discovery/shell/discovery.ts'
import { areaLog } from '../../node/actor/log.ts'
import { equalJitter, ExponentialBackoff } from '../../node/async/backoff.ts'
import { describeError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { sleep } from '../../node/scopes/timeouts.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { GATEWAY_FUNCTIONS, isRefusal } from '../../rpc/guest/guest-protocol.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { DirectoryChange } from '../gateway/guest-view.ts'
import { type GatewayLink, openGatewayLink } from './gateway-link.ts'
import { GuestDirectory } from './guest-directory.ts'
import type { BootingActor } from '../../nursery/runtime/feature.ts'

/** The longest pause between a guest's attempts to reconnect. @limit Internal */
const GUEST_RECONNECT_MS = 5_000
const FIRST_RECONNECT_MS = 100

/** The parts of a guest's boot. A guest runs in a private mesh, and each of its actors has its own link to the gateway. */
export interface GuestBoot {
  readonly link: GatewayLink
  /** Replaces the actor's own. It sends calls to the mesh's actors through the gateway. */
  readonly rpc: Rpc
  /** Adds the mesh's actors to the actor's look-ups. */
  attach(discovery: Discovery): void
}

export async function bootGuest(
  invitation: string,
  { options, scope, teardown, stats }: BootingActor,
  own: Rpc,
): Promise<GuestBoot> {
  const link = await openGatewayLink(invitation, options.name, { identity: options.identity, stats })
  teardown.add(() => link.close())
  // A child may not need the gateway, so it starts during an outage too.
  if (options.parent === undefined) await link.connect()
  const address = link.gateway.addresses[0]!
  const directory = new GuestDirectory(address)
  // The actor's clean-up may still do look-ups.
  const following = CancelScope.beside(scope)
  const tried = Promise.withResolvers<void>()
  following.run(followDirectory, link, directory, tried.resolve).catch(() => {})
  teardown.add(() => following.cancel('the guest has left'))
  await tried.promise
  const rpcFor = ({ addresses }: Target): Rpc => (addresses[0] === address ? link.rpc : own)
  return {
    link,
    rpc: {
      ...own,
      portal: (target, result) => rpcFor(target).portal(target, result),
      reach: (target) => rpcFor(target).reach(target),
      callThrottled: (target, call) => rpcFor(target).callThrottled(target, call),
      activeCalls: () => {
        const { made, served } = own.activeCalls()
        const forwarded = link.rpc
          .activeCalls()
          .made.filter(({ functionId }) => functionId !== GATEWAY_FUNCTIONS.directory)
        return { made: [...made, ...forwarded], served }
      },
    },
    attach: (discovery) => directory.attach(discovery),
  }
}

/** Runs until it is cancelled or the invitation ends. During an outage, the directory keeps its last state. */
async function followDirectory(link: GatewayLink, directory: GuestDirectory, onTried: () => void): Promise<void> {
  const backoff = new ExponentialBackoff(FIRST_RECONNECT_MS, GUEST_RECONNECT_MS)
  for (;;) {
    try {
      let isFirst = true
      const lists = link.rpc.portal(link.gateway).stream(GATEWAY_FUNCTIONS.directory)
      for await (const changes of lists as AsyncIterable<readonly DirectoryChange[]>) {
        if (isFirst) directory.replace(changes)
        else directory.apply(changes)
        isFirst = false
        backoff.reset()
        onTried()
      }
    } catch (error) {
      onTried()
      areaLog('nursery')[isRefusal(error) ? 'warn' : 'debug'](`the gateway is not available: ${describeError(error)}`)
      if (isRefusal(error) && error.code === 'INVITATION_REFUSED') return
    }
    await sleep(Math.ceil(equalJitter(backoff.next())))
  }
}
