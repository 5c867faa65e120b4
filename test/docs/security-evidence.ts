/** For each attempt in docs/security.md, the test that shows its result. */
export const evidence: Record<string, readonly [file: string, title: string]> = {
  'Tamper with traffic': [
    'test/node/network/libp2p-internals/fast-path-hostile.test.ts',
    'ciphertext of %d bytes that was tampered with ends the connection with an error, and nothing else',
  ],
  Connect: [
    'test/node/network/host.test.ts',
    'a host with another secret cannot finish the handshake, and is not held against the others',
  ],
  'Probe an open port': [
    'test/hosts/outsider.test.ts',
    'learns nothing of an open port; its peer id, and nothing of the mesh, by what a member has offered before',
  ],
  "Replay a member's secret offer": [
    'test/hosts/outsider.test.ts',
    'learns nothing of an open port; its peer id, and nothing of the mesh, by what a member has offered before',
  ],
  'Record traffic': [
    'test/hosts/recording.test.ts',
    'of joining, calling, streaming and claiming has no name, argument, result or secret in it',
  ],
  'Read, forge or replay mDNS announcements': [
    'test/hosts/lan.test.ts',
    'lets roots with one secret find each other without an address, and tells outsiders that two machines announce something',
  ],
  'Run a mesh of the same name': [
    'test/hosts/outsider.test.ts',
    'is met by nobody as a root of a mesh of the same name, and meets nobody',
  ],
  'Spoof DNS': [
    'test/node/network/host.test.ts',
    'a host with another secret cannot finish the handshake, and is not held against the others',
  ],
  "Answer at an actor's address": [
    'test/node/network/host.test.ts',
    'a dial that finds another peer at the address fails',
  ],
  'Send garbage': ['test/node/network/host.test.ts', 'bytes that are no handshake disturb nobody'],
  'Use the join endpoint without an invitation': [
    'test/node/network/security/join-endpoint.test.ts',
    'with another key nobody gets as far as to ask',
  ],
  'Stall the join endpoint': [
    'test/node/network/security/join-endpoint.test.ts',
    'who says nothing is shown out within VISIT_TIMEOUT_MS',
  ],
  'Use it late or too often': [
    'test/discovery/admission/invitation-format.test.ts',
    'lets in as many as it says, whoever asks at the same moment, and the same one again',
  ],
  'Change its expiry, count or mesh': [
    'test/discovery/admission/invitation-format.test.ts',
    'is genuine for the members of its mesh alone, as it was made',
  ],
  'Make calls through the join endpoint': [
    'test/node/network/security/join-endpoint.test.ts',
    'a visitor never becomes a connection of the host',
  ],
  'Exchange its invitation for the secret': [
    'test/nursery/gateway/lifecycle.test.ts',
    "the first release never hands out the secret for a guest's invitation",
  ],
  'Use a built-in, service, broadcast or topic without the right': [
    'test/nursery/gateway/guests.test.ts',
    'no other kind of request gets round the rights',
  ],
  'Learn what else exists': ['test/nursery/gateway/guests.test.ts', 'a guest sees only what it may call'],
  'Forge or extend an invitation': [
    'test/nursery/gateway/guests.test.ts',
    'a wrong token, an unknown id and a damaged file admit nobody',
  ],
  'Go on after a revocation': [
    'test/nursery/gateway/lifecycle.test.ts',
    'invitations and revocations survive a rotation and a restart',
  ],
  'Evade limits with new peer ids': [
    'test/nursery/gateway/guests.test.ts',
    'connections and calls are limited for each invitation',
  ],
  'Read or plant files': ['test/discovery/rendezvous/rendezvous.test.ts', 'is refused when others can get at it'],
  'Find a secret in `ps`, `/proc`, logs or errors': [
    'test/cli/secrecy.test.ts',
    'are on no command line, in no environment of a child, log or error, and in files of their user alone',
  ],
  'Find the tree key': [
    'test/nursery/child/stacks.test.ts',
    'the tree key is on no command line and in no environment',
  ],
  "Read an invitation from a child's environment": [
    'test/nursery/joining/invitations.test.ts',
    'what is kept of it is for this user alone, and no child gets to see it',
  ],
  'Connect to a local port or socket': [
    'test/node/network/host.test.ts',
    'a host with another secret cannot finish the handshake, and is not held against the others',
  ],
  'Read the metrics endpoint': [
    'test/telemetry/endpoint.test.ts',
    'serves its text at /metrics and nothing else, to those who ask by a name of this machine',
  ],
  "Call a function outside the actor's `modules`": [
    'test/rpc/caller/calls.test.ts',
    'a function of a module that the actor was not given cannot be called, though the process has it',
  ],
  "Forge another actor's record": ['test/discovery/records/record.test.ts', 'cannot be signed for another peer id'],
  'Violate the protocol repeatedly': [
    'test/rpc/wire/hostile-peer.test.ts',
    'after MAX_STRIKES breaches one more cuts it off, and it is not let in again for its time',
  ],
  'Flood discovery': ['test/discovery/shell/hostile.test.ts', 'a neighbour that floods is kept out'],
  'Fill the registry with fake actors': [
    'test/discovery/core/registry/registry.test.ts',
    'a full registry refuses new actors, takes news of the known, and gives hidden ones up first',
  ],
  'Exhaust memory': [
    'test/rpc/wire/hostile-peer.test.ts',
    '1,000 streams that say nothing cost only the peer its places',
  ],
  'Monopolise the CPU with calls': [
    'test/rpc/callee/time-slice.test.ts',
    'a peer that sends many calls of %s in one go does not hold up the call of another one until all have run',
  ],
  "Read another tree's error stacks": [
    'test/rpc/wire/tree-auth.test.ts',
    'a stranger that proves nothing, or something else, is served without stacks and learns nothing',
  ],
  'Send invalid trace contexts': [
    'test/rpc/wire/hostile-peer.test.ts',
    'a trace that cannot be is counted, and its call runs',
  ],
  'Inject metrics through names': ['test/telemetry/metrics.test.ts', 'cannot be added to by what an actor says'],
  'Cancel, kill or call under a false name': [
    'test/nursery/observe/observe-from-outside.test.ts',
    'is named, by its connection, in what it does by hand',
  ],
  'Observe without reading': [
    'test/nursery/observe/observe-from-outside.test.ts',
    'that is stopped while everything talks costs others no more than its bound, and learns what it missed',
  ],
  'Overload hosts with `greenroom bench`': [
    'test/cli/bounds.test.ts',
    'a member can have another one run one bench at a time, to a member that serves it, and for no longer than its bound',
  ],
  'Overload hosts with `greenroom watch`': [
    'test/cli/bounds.test.ts',
    'a host is asked so many questions at first and then a second, whatever runs there and however often one looks; the actors in turn',
  ],
  'Block other observers': [
    'test/nursery/observe/observe-from-outside.test.ts',
    'cannot keep an actor from being observed by others, nor make it hold more than its bound',
  ],
  'Send malformed events or log lines': [
    'test/nursery/events/observation.test.ts',
    'passes on what its children tell, as far as that can be what they tell',
  ],
  'Leak resources by dying while observing': [
    'test/nursery/observe/observe-from-outside.test.ts',
    'that is killed while it follows leaves nothing with others, at once',
  ],
  'Spawn on a host without `allowSpawn`': [
    'test/nursery/placement/placement-hostile.test.ts',
    'a host that does not start actors for others does not speak that protocol',
  ],
  'Spawn an arbitrary file': [
    'test/nursery/placement/placement-hostile.test.ts',
    'orders that no owner gives are refused in words, and start nothing',
  ],
  'Fill a host with actors': [
    'test/nursery/placement/placement.test.ts',
    'runs so many actors for others and for one of them, and the next host takes what is too much',
  ],
  "Take over another owner's actor": [
    'test/nursery/placement/placement-hostile.test.ts',
    'what another one has placed is unknown to whoever asks for it',
  ],
  "Read a host's stacks through a hosted actor": [
    'test/rpc/wire/tree-auth.test.ts',
    'who is of another tree is kin by a key of its own, and makes nobody else kin',
  ],
  'Use a remote root as a relay uninvited': [
    'test/hosts/nat.test.ts',
    'are found and called, with their actors, over a member that relays, and by nobody through one that does not',
  ],
  'Aim hole punching at a third party': [
    'test/node/network/nat/hole-punching.test.ts',
    'an end that says it is at %j is not dialled',
  ],
  'Aim dial-back at a third party': [
    'test/node/network/nat/dial-back.test.ts',
    'a relay dials ports of other machines alone, a few of them, and whoever answers has to be the member',
  ],
  'Scan ports by dial-back': [
    'test/node/network/nat/dial-back.test.ts',
    'that it cannot connect a relay says after DIAL_BACK_MS, and never sooner: else it would tell which ports of others are open',
  ],
  'Report a false address as a relay': [
    'test/node/network/nat/dial-back.test.ts',
    'an answer that is not the address of a port is told to nobody',
  ],
  'Read relayed traffic': [
    'test/node/network/nat/relay.test.ts',
    'passes on whole connections, without the limits for strangers, and both ends know each other',
  ],
  'Call, inspect or stop an actor': [
    'test/nursery/grants/grants.test.ts',
    'without a grant, every kind of request is refused',
  ],
  'Probe for functions': ['test/nursery/grants/grants.test.ts', 'a refusal does not reveal what exists'],
  'Widen a grant when passing it on': [
    'test/nursery/grants/format.test.ts',
    'no chain allows what one of its links does not',
  ],
  'Show a stolen, foreign or expired grant': [
    'test/nursery/grants/format.test.ts',
    'a grant is honoured only for its peer',
  ],
  'Go through a broadcast or service': [
    'test/nursery/grants/grants.test.ts',
    'broadcasts and services need the same right',
  ],
  'Publish or subscribe without the right, or after its revocation': [
    'test/nursery/grants/grants.test.ts',
    'a revocation stops busy topics',
  ],
  'Use a topic through an open root that has the right': [
    'test/nursery/grants/grants.test.ts',
    'an open root does not use its topic grants',
  ],
  'Reach a placed actor through its open host': ['test/nursery/grants/machines.test.ts', 'actors on an open host keep'],
  'Stay or return after a ban': [
    'test/nursery/joining/membership.test.ts',
    'cuts a member off everywhere, over restarts, until unbanMember lets it back',
  ],
  'Return under a new identity': [
    'test/nursery/joining/membership.test.ts',
    'with a change of the secret, who is banned does not get the new one',
  ],
  'Fetch the new secret during the overlap': [
    'test/discovery/admission/ledger.test.ts',
    'is told to those who were known when it was made, and to nobody who comes later with the former secret',
  ],
  'Rotate with an old secret': [
    'test/discovery/admission/ledger.test.ts',
    'is not taken from who has a former secret alone',
  ],
  "Forge a ban's author": ['test/discovery/admission/ledger.test.ts', 'is signed by who says it, for one mesh'],
  'Stay after joining just before a rotation': [
    'test/discovery/core/newcomers.test.ts',
    'who joined before a change of the secret, unseen by whoever made it, is told by who had seen it',
  ],
  'Stay after joining during the overlap': [
    'test/nursery/joining/membership.test.ts',
    'who comes with the former secret during the overlap is there for that time, hears that it needs an invitation, and is not told the next one until it has one',
  ],
  'Keep an unregistered connection through a rotation': [
    'test/node/network/security/expired-secret-connections.test.ts',
    'a connection ends with the secret that it was made with, unless its peer was a member before or shows a valid one',
  ],
  'Replay that proof': [
    'test/node/network/security/expired-secret-connections.test.ts',
    'what a member shows is of no use to whoever passes it on',
  ],
  'Return after missing a rotation': [
    'test/nursery/joining/membership.test.ts',
    'changes the secret of a live mesh: calls go on, actors of all ages dial by the new one, who was away comes back',
  ],
}
