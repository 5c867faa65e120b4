import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import * as addressChanges from '../../discovery/seeds/address-changes.ts'
import * as recentNews from '../../discovery/lookup/recent-events.ts'
import * as shell from '../../discovery/shell/shell.ts'
import * as lanAnnouncement from '../../discovery/seeds/lan-announcement.ts'
import * as lanWatch from '../../discovery/seeds/lan-watch.ts'
import * as placeWatch from '../../discovery/seeds/seed-watch.ts'
import * as joinAddresses from '../../discovery/seeds/join-addresses.ts'
import * as quorum from '../../discovery/core/state/quorum.ts'
import * as reign from '../../discovery/core/election/leadership.ts'
import * as intake from '../../discovery/shell/inbox.ts'
import * as broadcast from '../../discovery/lookup/recipients.ts'
import * as metadata from '../../discovery/records/metadata.ts'
import * as ban from '../../discovery/records/ban.ts'
import * as ledger from '../../discovery/admission/ledger.ts'
import * as ledgerExchange from '../../discovery/admission/ledger-exchange.ts'
import * as ledgerFile from '../../discovery/admission/ledger-file.ts'
import * as ledgerKeeper from '../../discovery/admission/ledger-keeper.ts'
import * as rotation from '../../discovery/admission/rotation.ts'
import * as formerConnections from '../../node/network/security/expired-secret-connections.ts'
import * as findInvitation from '../../node/input/find-invitation.ts'
import * as meshSecrets from '../../node/network/security/mesh-secrets.ts'
import * as surplusConnections from '../../node/network/connections/duplicate-connections.ts'
import * as invitation from '../../discovery/admission/invitation-format.ts'
import * as invitations from '../../discovery/admission/invitation-issuer.ts'
import * as membership from '../../discovery/rendezvous/membership.ts'
import * as voteFile from '../../discovery/shell/vote-file.ts'
import * as neighbours from '../../discovery/shell/neighbours.ts'
import * as claim from '../../discovery/arbiter/claim.ts'
import * as actorEvents from '../../node/actor/actor-events.ts'
import * as logBook from '../../node/actor/log-buffer.ts'
import * as log from '../../node/actor/log.ts'
import * as dialRace from '../../node/network/connections/dial-race.ts'
import * as libp2pNode from '../../node/network/libp2p-node.ts'
import * as nodeServices from '../../node/network/node-services.ts'
import * as door from '../../node/network/security/join-endpoint.ts'
import * as relay from '../../node/network/nat/relay.ts'
import * as portMapping from '../../node/network/nat/port-mapping.ts'
import * as relayPlaces from '../../node/network/nat/relay-reservations.ts'
import * as openGuard from '../../node/network/libp2p-internals/open-guard.ts'
import * as trace from '../../node/scopes/tracing.ts'
import * as following from '../../nursery/observe/follow-mesh.ts'
import * as latestWins from '../../nursery/process/latest-wins.ts'
import * as lossyQueue from '../../nursery/events/lossy-queue.ts'
import * as observeMesh from '../../nursery/observe/observe-mesh.ts'
import * as vantage from '../../nursery/observe/observer-connection.ts'
import * as vantageObserver from '../../nursery/observe/connected-observer.ts'
import * as acting from '../../nursery/runtime/requester.ts'
import * as actorTree from '../../nursery/events/actor-tree.ts'
import * as actorVitals from '../../nursery/events/actor-vitals.ts'
import * as observation from '../../nursery/events/observation.ts'
import * as observed from '../../nursery/events/observed.ts'
import * as observedQueue from '../../nursery/events/observed-queue.ts'
import * as passingUp from '../../nursery/events/forwarding.ts'
import * as witnesses from '../../nursery/runtime/audit-copies.ts'
import * as actorOutput from '../../nursery/process/actor-output.ts'
import * as actorProcess from '../../nursery/process/actor-process.ts'
import * as guest from '../../nursery/placement/guest.ts'
import * as guestOutput from '../../nursery/placement/guest-output.ts'
import * as hostLink from '../../nursery/placement/host-link.ts'
import * as hosting from '../../nursery/placement/hosting.ts'
import * as hostingOptions from '../../nursery/placement/hosting-options.ts'
import * as placementTimes from '../../nursery/placement/placement-times.ts'
import * as spawnProtocol from '../../nursery/placement/spawn-protocol.ts'
import * as lifeline from '../../nursery/process/orphan-guard.ts'
import * as processLimits from '../../nursery/process/limits.ts'
import * as warmPool from '../../nursery/process/warm-pool.ts'
import * as family from '../../nursery/task-group.ts'
import * as nurseryOptions from '../../nursery/nursery-options.ts'
import * as mainTasks from '../../nursery/main-tasks.ts'
import * as argumentPumps from '../../rpc/streams/argument-pumps.ts'
import * as wireProtocol from '../../rpc/wire/protocol.ts'
import * as assemblyBudget from '../../rpc/streams/assembly-budget.ts'
import * as itemSender from '../../rpc/streams/item-sender.ts'
import * as turnLine from '../../rpc/queues/wait-queue.ts'
import * as turnShare from '../../rpc/callee/time-slice.ts'
import * as errorCodec from '../../rpc/codec/error-codec.ts'
import * as frameReader from '../../rpc/wire/frame-reader.ts'
import * as frameStream from '../../rpc/wire/frame-stream.ts'
import * as lane from '../../rpc/caller/lane.ts'
import * as pendingCall from '../../rpc/caller/pending-call.ts'
import * as retry from '../../rpc/caller/retry.ts'
import * as servedLane from '../../rpc/callee/served-lane.ts'
import * as builtins from '../../rpc/functions/builtins.ts'
import * as caller from '../../rpc/caller/caller.ts'
import * as inboundHandshakes from '../../node/network/connections/inbound-handshakes.ts'
import * as openStream from '../../rpc/wire/open-stream.ts'
import * as callQueue from '../../rpc/caller/call-queue.ts'
import * as callee from '../../rpc/callee/callee.ts'
import * as callsInFlight from '../../rpc/caller/calls-in-flight.ts'
import * as misconduct from '../../rpc/wire/violations.ts'
import * as dialBack from '../../node/network/nat/dial-back.ts'
import * as directWays from '../../node/network/nat/direct-upgrade.ts'
import * as holePunching from '../../node/network/nat/hole-punching.ts'
import * as seenFrom from '../../node/network/nat/observed-ports.ts'
import * as relays from '../../rpc/streams/broadcast.ts'
import * as portal from '../../rpc/caller/portal.ts'
import * as stallWatch from '../../rpc/wire/frame-timeout.ts'
import * as streamHandlers from '../../node/network/stream-handlers.ts'
import * as streamArrivals from '../../rpc/streams/stream-arrivals.ts'
import * as wireOwners from '../../rpc/wire/wire-owners.ts'
import * as transferable from '../../rpc/codec/transferable.ts'
import * as valueGraph from '../../rpc/codec/encode-graph.ts'

const limits: Record<string, unknown> = {
  ...broadcast,
  ...acting,
  ...following,
  ...latestWins,
  ...lossyQueue,
  ...observeMesh,
  ...vantage,
  ...vantageObserver,
  ...actorEvents,
  ...recentNews,
  ...actorTree,
  ...actorVitals,
  ...builtins,
  ...caller,
  ...log,
  ...logBook,
  ...observation,
  ...observed,
  ...observedQueue,
  ...passingUp,
  ...witnesses,
  ...metadata,
  ...relays,
  ...door,
  ...relay,
  ...placeWatch,
  ...addressChanges,
  ...dialRace,
  ...shell,
  ...lanAnnouncement,
  ...lanWatch,
  ...ban,
  ...ledger,
  ...ledgerExchange,
  ...ledgerFile,
  ...ledgerKeeper,
  ...rotation,
  ...formerConnections,
  ...surplusConnections,
  ...meshSecrets,
  ...invitation,
  ...findInvitation,
  ...invitations,
  ...membership,
  ...wireOwners,
  ...libp2pNode,
  ...nodeServices,
  ...turnShare,
  ...actorOutput,
  ...actorProcess,
  ...processLimits,
  ...warmPool,
  ...lifeline,
  ...guest,
  ...guestOutput,
  ...hostLink,
  ...hosting,
  ...hostingOptions,
  ...placementTimes,
  ...spawnProtocol,
  ...mainTasks,
  ...argumentPumps,
  ...wireProtocol,
  ...nurseryOptions,
  ...family,
  ...assemblyBudget,
  ...itemSender,
  ...turnLine,
  ...errorCodec,
  ...frameReader,
  ...frameStream,
  ...lane,
  ...callQueue,
  ...openStream,
  ...inboundHandshakes,
  ...callee,
  ...callsInFlight,
  ...pendingCall,
  ...servedLane,
  ...retry,
  ...misconduct,
  ...neighbours,
  ...claim,
  ...quorum,
  ...voteFile,
  ...reign,
  ...intake,
  ...joinAddresses,
  ...openGuard,
  ...portMapping,
  ...relayPlaces,
  ...holePunching,
  ...dialBack,
  ...directWays,
  ...seenFrom,
  ...trace,
  ...portal,
  ...stallWatch,
  ...streamArrivals,
  ...streamHandlers,
  ...transferable,
  ...valueGraph,
}
const protocol = readFileSync(new URL('../../docs/protocol.md', import.meta.url), 'utf8')

const rows = [...protocol.matchAll(/^\| ((?:`[A-Z_]+`(?:, )?)+) \| ([^|]+) \|/gm)].map(([, names = '', text = '']) => ({
  names: [...names.matchAll(/[A-Z_]+/g)].map(([name]) => name),
  text,
}))

test('the protocol page lists limits', () => expect(rows.length).toBeGreaterThan(15))

test.each(rows)('$names are as the protocol page says', ({ names, text }) => {
  const numbers = [...text.matchAll(/(\d[\d,.]*)( MiB)?/g)].map(
    ([, digits = '', unit]) => Number(digits.replaceAll(',', '')) * (unit === undefined ? 1 : 1024 * 1024),
  )
  expect(numbers).toEqual(expect.arrayContaining(names.map((name) => limits[name])))
})
