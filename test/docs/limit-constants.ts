// The constants that docs/limits.md lists.
export { DRAIN_WAIT_MS } from '../../cli/commands/drain.ts'
export { GRANT_MS, MAX_GRANT_MS } from '../../features/grants/manage-grants.ts'
export { EXPIRED_GRANT_MS } from '../../features/grants/grant-store.ts'
export { MAX_RIGHTS } from '../../rpc/access/rights.ts'
export { MAX_GRANT_LINKS, MAX_GRANT_BYTES } from '../../features/grants/format/chain.ts'
export { MAX_SHOWN_GRANTS, MAX_SHOWN_BYTES } from '../../features/grants/format/shown-grants.ts'
export {
  MAX_DELIVERED_GRANTS,
  MAX_RECEIVED_REVOCATIONS,
  REVOCATION_SYNC_MS,
} from '../../features/grants/grant-keeper.ts'
export { MAX_REVOKE_REASON } from '../../features/grants/format/revocation.ts'
export { GRANT_SWEEP_MS } from '../../features/grants/actor-grants.ts'
export { GRANT_TELL_MS } from '../../features/grants/grant-session.ts'
export { REFUSALS_PER_MINUTE } from '../../features/grants/record-access.ts'
export { DRAIN_MS, TOPIC_EXIT_MS } from '../../nursery/runtime/drain.ts'
export { AVOID_MS, FAILURES_TO_AVOID, MAX_AVOID_MS, MAX_LACKING } from '../../patterns/service/balancer.ts'
export { REGISTER_MS } from '../../patterns/service/member.ts'
export { MAX_SERVICE_QUEUE } from '../../patterns/service/router.ts'
export { MAX_SERVICES } from '../../patterns/service/routers.ts'
export { MEMBER_WAIT_MS } from '../../patterns/service/service-options.ts'
export { MAX_PAGE_LOG_LINES, MAX_VISIBLE_ACTORS, PAGE_HEARTBEAT_MS } from '../../cli/dashboard/messages.ts'
export { PAGE_STALL_MS } from '../../cli/dashboard/page-stream.ts'
export { MAX_DASHBOARD_BODY_BYTES } from '../../cli/dashboard/read-request.ts'
export { DASHBOARD_QUERY_MS, MAX_DASHBOARD_PAGES, MAX_DASHBOARD_TASKS } from '../../cli/dashboard/routes.ts'
export { DASHBOARD_REQUEST_MS, MAX_DASHBOARD_CONNECTIONS } from '../../cli/dashboard/server.ts'
export { DIAL_VIEWER_MS, STUCK_AFTER_MS } from '../../features/debug/cli/with-agent.ts'
export * from '../../features/debug/limits.ts'
export * from '../../cli/nng/limits.ts'
export { IDLE_PIPE_MS, MAX_PAIR_MESSAGE_BYTES } from '../../node/network/transports/sp/pair-transport.ts'
export { MAX_SP_PIPES } from '../../node/network/transports/sp/sp-server.ts'
export { MAX_WEBSOCKET_MESSAGE_BYTES, WEBSOCKET_PING_MS } from '../../node/network/transports/websocket.ts'
export { MAX_INPUT_BYTES } from '../../cli/input/read-input.ts'
export { MAX_CONTEXTS } from '../../cli/mesh/contexts.ts'
export { MAX_ASKED_A_SECOND_A_HOST, MAX_ASKED_AT_ONCE_A_HOST } from '../../cli/model/mesh-reader.ts'
export {
  MAX_INVITATION_ADDRESSES,
  MAX_INVITATION_MS,
  MAX_INVITATION_USES,
} from '../../discovery/admission/invitation-format.ts'
export { MAX_COUNTED_INVITATIONS } from '../../discovery/admission/invitations.ts'
export { MAX_LEDGER_BYTES, EXCHANGE_TIMEOUT_MS, MAX_EXCHANGES } from '../../discovery/admission/ledger-exchange.ts'
export { MAX_LEDGER_FILE_BYTES } from '../../discovery/admission/ledger-file.ts'
export {
  MAX_TELLING,
  RENEW_PAUSE_MS,
  MAX_RENEW_PAUSE_MS,
  TOLD_WITHIN_MS,
} from '../../discovery/admission/ledger-keeper.ts'
export { MAX_FORMER_SECRETS, RENEW_MS, KNOWN_MEMBER_MS } from '../../discovery/admission/ledger.ts'
export {
  MAX_ROSTER,
  MAX_ROTATION_BYTES,
  OVERLAP_MS,
  MIN_OVERLAP_MS,
  MAX_OVERLAP_MS,
  MAX_ANCESTORS,
} from '../../discovery/admission/rotation.ts'
export {
  MAX_CLAIMS_PER_ACTOR,
  MAX_CLAIMS,
  MAX_CLAIMS_WAITING,
  MAX_CLAIM_NAME_BYTES,
} from '../../discovery/arbiter/claim.ts'
export { CLOCK_MARGIN } from '../../discovery/core/election/leadership.ts'
export { MAX_ELECTORS } from '../../discovery/core/state/quorum.ts'
export { MAX_WAITING_CHANGES } from '../../discovery/lookup/changes.ts'
export { MAX_QUEUED_SOCKETS } from '../../nursery/process/socket-sender.ts'
export { MAX_KEPT_NEWS } from '../../discovery/lookup/recent-events.ts'
export { MAX_BROADCAST_ACTORS } from '../../discovery/lookup/recipients.ts'
export { MAX_BANS, MAX_BAN_REASON, MAX_BAN_BYTES } from '../../discovery/records/ban.ts'
export {
  MAX_TAGS,
  MAX_TAG_BYTES,
  MAX_GROUPS,
  MAX_GROUP_BYTES,
  MAX_VERSION_BYTES,
} from '../../discovery/records/metadata.ts'
export { MAX_MEMBERSHIP_BYTES } from '../../discovery/rendezvous/membership.ts'
export { MAX_KEPT_ROOTS, MAX_KEPT_SEEDS, MAX_ADDRESS_BOOK_BYTES } from '../../discovery/seeds/address-book.ts'
export { MAX_REDIALS } from '../../discovery/seeds/redial-known-roots.ts'
export { MAX_ADVERTISED_ADDRESSES } from '../../node/network/connections/select-addresses.ts'
export { HEALTH_MS } from '../../cli/commands/health.ts'
export {
  MAX_HEAP_FILL,
  MAX_HEAP_SHARE,
  MAX_UNCHECKED_BYTES,
  SMALL_VALUE_BYTES,
  STRANGERS_HEAP_SHARE,
} from '../../rpc/codec/heap-budget.ts'
export { MAX_FIELDS_BYTES } from '../../rpc/wire/call-frame.ts'
export { MAX_PIPELINED_REQUESTS } from '../../node/network/http-server.ts'
export { DEVTOOLS_REQUEST_MS, MAX_DEVTOOLS_CONNECTIONS } from '../../features/debug/cli/devtools-server.ts'
export { MAX_SCRAPED_FUNCTIONS } from '../../telemetry/function-budget.ts'
export { MAX_MEASURED_PATTERNS } from '../../telemetry/pattern-figures.ts'
export { CONNECTION_CHECK_MS, TCP_KEEPALIVE_MS } from '../../node/network/connections/connection-monitor.ts'
export { RENEW_AFTER_BYTES } from '../../node/network/connections/connection-renewal.ts'
export { INVITATION_HEAP_SHARE } from '../../features/gateway/guest-account.ts'
export { MAX_ASKED_FOR_LOST, ASK_LOST_MS } from '../../discovery/lookup/ask-lost-roots.ts'
export { SPARE_FILES } from '../../nursery/process/spare-files.ts'
export { MAX_DISOWNED } from '../../nursery/placement/vouching.ts'
export { ASK_PROFILE_MS } from '../../discovery/shell/ask-profile.ts'
export { ADDRESS_CHECK_MS } from '../../discovery/seeds/address-changes.ts'
export { MAX_JOIN_ADDRESSES, MAX_JOIN_PLACES } from '../../discovery/seeds/join-addresses.ts'
export { LAN_ANNOUNCEMENT_BYTES } from '../../discovery/seeds/lan-announcement.ts'
export { LAN_ANNOUNCE_MS, MAX_LAN_READS } from '../../discovery/seeds/lan-watch.ts'
export { MAX_PLACE_ADDRESSES } from '../../discovery/seeds/seed-watch.ts'
export {
  MESSAGES_PER_SECOND,
  MESSAGES_AT_ONCE,
  EXCESS_PER_STRIKE,
  MAX_UNREAD_BYTES,
  READING_MS,
} from '../../discovery/shell/inbox.ts'
export { MAX_NEIGHBOUR_STREAMS } from '../../discovery/shell/neighbours.ts'
export { RETELL_MS } from '../../discovery/shell/shell.ts'
export { MAX_VOTE_FILE_BYTES } from '../../discovery/shell/vote-file.ts'
export { MAX_KEPT_EVENTS, MAX_EVENT_TEXT } from '../../node/actor/actor-events.ts'
export { MAX_EXIT_HANDLERS, EXIT_HANDLERS_MS } from '../../node/actor/exit-handlers.ts'
export { MAX_KEPT_LINES, MAX_KEPT_CHARACTERS, MAX_LINE_TEXT } from '../../node/actor/log-buffer.ts'
export { MAX_LEVEL_MS } from '../../node/actor/log.ts'
export { MAX_INVITATION_CHARACTERS } from '../../node/input/find-invitation.ts'
export { ATTEMPT_DELAY_MS } from '../../node/network/connections/dial-race.ts'
export { SETTLE_MS, ANSWER_MS } from '../../node/network/connections/duplicate-connections.ts'
export { HANDSHAKE_TIMEOUT_MS } from '../../node/network/connections/inbound-handshakes.ts'
export { MAX_OPENS_AT_ONCE, OPENS_PER_SECOND } from '../../node/network/libp2p-internals/open-guard.ts'
export {
  MAX_STREAMS_PER_PEER,
  MAX_CONNECTIONS,
  MAX_CONNECTIONS_PER_PEER,
  MAX_STREAM_WINDOW,
} from '../../node/network/libp2p-node.ts'
export {
  DIAL_BACK_MS,
  MAX_DIAL_BACK_ADDRESSES,
  MAX_DIALLED_BACK,
  MAX_FOUND_AGE_MS,
} from '../../node/network/nat/dial-back.ts'
export { DIRECT_TRIES, DIRECT_PAUSE_MS } from '../../node/network/nat/direct-upgrade.ts'
export { PUNCH_MS, MAX_PUNCHING } from '../../node/network/nat/hole-punching.ts'
export { SEEN_MS, MAX_SEEN_BYTES } from '../../node/network/nat/observed-ports.ts'
export {
  PORT_MAPPING_WAIT_MS,
  MAX_GATEWAYS,
  PORT_MAPPING_CHECK_MS,
  PORT_MAPPING_RENEW_MS,
} from '../../node/network/nat/port-mapping-limits.ts'
export {
  MAX_RELAYS,
  RELAY_RETRY_MS,
  MAX_RELAY_RETRY_MS,
  DIAL_BACK_AGAIN_MS,
} from '../../node/network/nat/relay-reservations.ts'
export { MAX_RELAYED_ACTORS, MAX_RELAYED_CONNECTIONS } from '../../node/network/nat/circuit-relay.ts'
export { SHOW_WITHIN_MS, MAX_SHOWING } from '../../node/network/security/expired-secret-connections.ts'
export {
  MAX_QUESTION_BYTES,
  MAX_ANSWER_BYTES,
  VISIT_TIMEOUT_MS,
  MAX_VISITS,
  MAX_DOOR_KEYS,
} from '../../node/network/security/join-endpoint.ts'
export { MAX_SECRETS, MAX_PROVED_PEERS } from '../../node/network/security/mesh-secrets.ts'
export { MAX_STREAMS_EXPECTED } from '../../node/network/stream-handlers.ts'
export { MAX_TRACE_CHARACTERS } from '../../node/scopes/tracing.ts'
export {
  MAX_TREE_CHILDREN,
  MAX_TREE_ENTRIES,
  MAX_TREE_ENDED,
  MAX_TREE_ALL_ENTRIES,
  MAX_TREE_TEXT,
  MAX_TREE_TIMEOUT_MS,
  TREE_TIMEOUT_MS,
} from '../../nursery/events/actor-tree.ts'
export { MAX_VITAL_ENTRIES, MAX_BRIEF_STREAMS } from '../../nursery/events/actor-vitals.ts'
export { PASS_UP_MS, UNTAKEN_MS } from '../../nursery/events/forwarder.ts'
export { MAX_OBSERVED_ITEMS, MAX_OBSERVED_CHARACTERS } from '../../nursery/events/observed-queue.ts'
export { MAX_OBSERVERS } from '../../nursery/events/observation.ts'
export { OBSERVED_AT_ONCE, MAX_BATCH_CHARACTERS, BATCH_PACE_MS } from '../../nursery/events/observed-queue.ts'
export { MAX_NAMED_ACTORS, MAX_RECALLED_ITEMS, MAX_RECALLED_CHARACTERS } from '../../nursery/events/observed.ts'
export {
  MAX_REPORTED_CHILDREN,
  MAX_REPORTED_STEPS,
  MAX_REPORTED_TEXT,
  MAX_REPORTS_OF_ERROR,
} from '../../nursery/events/report.ts'
export { MAX_TREE_LINES, MAX_TREE_CAUSES } from '../../nursery/failure-tree.ts'
export { LINGER_MS } from '../../nursery/main-tasks.ts'
export { CANCEL_GRACE_MS, GRACE_PER_LEVEL } from '../../nursery/nursery-options.ts'
export { ACT_TIMEOUT_MS } from '../../features/observer/connected-observer.ts'
export { RECALLED_MS, MAX_FOLLOWED_ROOTS, MAX_TELLERS } from '../../features/observer/follow-mesh.ts'
export { GATE_TIMEOUT_MS, MAX_OTHER_GATES } from '../../features/observer/observer-connection.ts'
export { MAX_SCRAPED_ACTORS, SCRAPE_ACTOR_MS, SCRAPE_MS } from '../../features/metrics/tree-readings.ts'
export { MAX_HELD_OUTPUT } from '../../features/hosting/hosted-output.ts'
export { MAX_TOLD } from '../../features/hosting/hosted-actor.ts'
export { HOST_REFUSALS } from '../../nursery/placement/host-link.ts'
export {
  MAX_PLACED_ACTORS,
  MAX_PLACED_ACTORS_PER_PEER,
  PLACED_ACTORS_BOUND,
} from '../../features/hosting/hosting-options.ts'
export { SPAWN_WAIT_MS, MAX_SILENT_SPAWNS } from '../../features/hosting/hosting.ts'
export {
  MIN_BEAT_MS,
  MAX_LOST_AFTER_MS,
  LOST_GRACE_MS,
  HOST_STOP_GRACE_MS,
  LATE_END_MS,
} from '../../nursery/placement/placement-times.ts'
export {
  PLACEMENT_ID_LENGTH,
  MAX_MODULE_NAME,
  MAX_PLACED_MODULES,
  MAX_PLACED_ADDRESSES,
  MAX_OUTPUT_PIECE,
} from '../../nursery/placement/spawn-protocol.ts'
export { MAX_OUTPUT_LINE, OUTPUT_REST_MS } from '../../nursery/process/actor-output.ts'
export { BOOT_TIMEOUT_MS, MAX_DESCRIPTIONS } from '../../nursery/process/actor-process.ts'
export { SETUP_TIMEOUT_MS } from '../../nursery/process/setup-options.ts'
export { SAY_AGAIN_MS } from '../../nursery/process/latest-wins.ts'
export { LIMIT_CHECK_MS, MIN_MEMORY_MB } from '../../nursery/process/limits.ts'
export { ORPHAN_GRACE_MS, MAX_DEPTH } from '../../nursery/process/orphan-guard.ts'
export { MAX_PRELOADED, MAX_PRELOAD_URL } from '../../nursery/process/preload.ts'
export { SAME_SIGNAL_MS } from '../../nursery/process/stop-signal.ts'
export { WARM_ACTORS, MAX_WARM_ACTORS, REFILL_MS } from '../../nursery/process/warm-pool.ts'
export { SIGNAL_GRACE_MS, DEAF_ROOT_MS } from '../../nursery/runtime/stop-deadline.ts'
export { MAX_WITNESSES, WITNESS_MS } from '../../nursery/runtime/audit-copies.ts'
export { MAX_REASON, MAX_OBSERVER_NAME } from '../../nursery/runtime/requester.ts'
export { SLOW_STOP_MS } from '../../nursery/runtime/unfinished-work.ts'
export {
  HOST_WAIT_MS,
  MAX_PLANNED_BOOTS,
  PLANNED_RESTART_MS,
  RESTARTS_BOUND,
} from '../../nursery/supervision/restart-policy.ts'
export { EXIT_NOTICE_MS } from '../../nursery/supervision/supervised-actor.ts'
export { MAX_CHILDREN } from '../../nursery/task-group.ts'
export { MAX_LANES_PER_PEER, REPLIES_READ_MS } from '../../rpc/callee/callee.ts'
export { MAX_TASKS_PER_PEER } from '../../rpc/callee/served-lane.ts'
export { MAX_TURN_MS } from '../../rpc/callee/time-slice.ts'
export { MAX_CALLS_WAITING, MAX_WAITING_BYTES } from '../../rpc/caller/call-queue.ts'
export { MAX_PINGED } from '../../rpc/caller/caller.ts'
export { MAX_CALLS_IN_FLIGHT } from '../../rpc/caller/calls-in-flight.ts'
export { MAX_STREAMS_OPENING } from '../../rpc/caller/lane.ts'
export { CANCEL_ACK_MS, DEADLINE_SKEW_MS } from '../../rpc/caller/pending-call.ts'
export { CANCEL_ACTOR_ACK_MS } from '../../rpc/caller/portal.ts'
export { MAX_CALL_ATTEMPTS, RETRY_BACKOFF_MS } from '../../rpc/caller/retry.ts'
export { MAX_HOLES } from '../../rpc/codec/encode-graph.ts'
export { MAX_ERROR_DEPTH, MAX_ERROR_PARTS, MAX_ERROR_TEXT } from '../../rpc/codec/error-codec.ts'
export { MAX_COMPILED_SHAPES, MAX_SHAPE_CACHE_BYTES } from '../../rpc/codec/record-shape.ts'
export { MAX_VALUE_DEPTH } from '../../rpc/codec/transferable.ts'
export { MAX_BUILTIN_CALLS } from '../../rpc/functions/builtins.ts'
export { MAX_WAITERS } from '../../node/async/wait-queue.ts'
export { SOURCE_RETURN_MS } from '../../rpc/streams/argument-pumps.ts'
export { LINK_PROBE_MS } from '../../rpc/flow/link.ts'
export { MIN_IN_FLIGHT_BYTES, MAX_IN_FLIGHT_BYTES } from '../../rpc/flow/link-estimate.ts'
export { WINDOW_ITEMS, WINDOW_BYTES, MAX_WINDOW_ITEMS, MAX_WINDOW_BYTES } from '../../rpc/flow/receive-window.ts'
export { SHARED_WINDOW_BYTES, CALM_BYTES } from '../../rpc/flow/send-gate.ts'
export { IDLE_WINDOW_MS, WINDOW_BUDGET_BYTES } from '../../rpc/flow/window-budget.ts'
export { MAX_ASSEMBLING_BYTES } from '../../rpc/streams/assembly-budget.ts'
export { MAX_RELAY_TARGETS, MAX_RELAYS_PER_PEER, MAX_CONNECTING } from '../../rpc/callee/broadcast-relay.ts'
export { MAX_BATCH_SIZE } from '../../patterns/operators/batch.ts'
export { MAX_TOPIC_BUFFER_BYTES } from '../../patterns/topic/backlog.ts'
export { MAX_TOPIC_MESSAGE_BYTES } from '../../patterns/topic/batch.ts'
export { MAX_TOPIC_SUBSCRIPTIONS } from '../../patterns/topic/endpoint.ts'
export { MAX_IDLE_TOPIC_ENTRIES } from '../../patterns/topic/idle-keys.ts'
export { TOPIC_WINDOW_BYTES, MAX_TOPIC_LINK_BYTES } from '../../patterns/topic/link.ts'
export { MAX_TOPIC_REQUEST_BYTES } from '../../patterns/topic/call-window.ts'
export { TOPIC_STREAM_IDLE_MS } from '../../patterns/topic/stream-keeper.ts'
export { BUSY_TOPIC_BATCHES_PER_S, MAX_NUMBERED_TOPICS, MAX_TOPICS_PER_PEER } from '../../patterns/topic/outbound.ts'
export { MAX_UNSENT_TOPIC_BYTES } from '../../patterns/topic/outbox.ts'
export { MAX_TOPIC_RETRY_MS } from '../../patterns/topic/peer.ts'
export { TOPIC_ANNOUNCE_MS } from '../../patterns/topic/root-directory.ts'
export { TOPIC_PACE_BYTES } from '../../patterns/topic/pace.ts'
export {
  TOPIC_CHILD_PACE_MS,
  TOPIC_ROOT_PACE_MS,
  TOPIC_CHILD_STALL_MS,
  TOPIC_ROOT_STALL_MS,
} from '../../patterns/topic/root-router.ts'
export { TOPIC_BUFFER, MAX_TOPIC_BUFFER } from '../../patterns/topic/subscription.ts'
export { TOPIC_GOSSIP_BYTES_PER_S, MAX_GOSSIP_TOPICS } from '../../patterns/topic/topic-gossip.ts'
export { MAX_TOPIC_NAME_BYTES } from '../../patterns/topic/topic-name.ts'
export { MAX_TOPIC_REFUSALS, MAX_TOPIC_REFUSAL_TEXT } from '../../patterns/topic/refusals.ts'
export { TOPIC_TURN_MS } from '../../patterns/topic/turn-budget.ts'
export { ABANDONED_SUBSCRIPTION_MS } from '../../rpc/streams/subscriber.ts'
export { MAX_SUBSCRIBERS } from '../../rpc/streams/fan-out.ts'
export { SEND_BYTES } from '../../rpc/streams/item-sender.ts'
export { ARRIVAL_TIMEOUT_MS, MAX_UNCLAIMED_STREAMS } from '../../rpc/streams/stream-arrivals.ts'
export { MAX_FRAME_BYTES } from '../../rpc/wire/frame-reader.ts'
export { MAX_QUEUED_BYTES } from '../../rpc/wire/frame-stream.ts'
export { FRAME_TIMEOUT_MS } from '../../rpc/wire/frame-timeout.ts'
export { NEGOTIATION_TIMEOUT_MS } from '../../rpc/caller/open-stream.ts'
export { MAX_PIECE_BYTES, PIECE_BYTES, MAX_VALUE_BYTES, MAX_STREAM_ARGUMENTS } from '../../rpc/wire/protocol.ts'
export { MAX_STRIKES, STRIKES_WINDOW_MS, BAN_MS, REFUSED_STREAMS_PER_STRIKE } from '../../rpc/wire/violations.ts'
export { MAX_PEERS_IN_TRAFFIC } from '../../rpc/wire/wire-owners.ts'
export { MAX_SPOOL_BYTES } from '../../node/history/spool.ts'
export { CALL_ERRORS_PER_MINUTE } from '../../node/history/history-writer.ts'
export { MAX_CLOCK_LEAD_MS } from '../../node/history/hybrid-clock.ts'
export { MAX_LOG_BYTES } from '../../features/history/store/seal-spool.ts'
export { MAX_COPY_BYTES, MAX_COPIED_LOGS } from '../../features/history/store/keep-copy.ts'
export { SEGMENT_BYTES } from '../../features/history/store/segment-log.ts'
export { HISTORY_COPIES } from '../../features/history/copy-sender.ts'
export { MAX_ENTRY_DATA_BYTES } from '../../features/history/history.ts'
export { SEAL_INTERVAL_MS, HISTORY_FLUSH_MS } from '../../features/history/history-keeper.ts'
export { HISTORY_TIMEOUT_MS } from '../../features/history/query/mesh-stores.ts'
export { HISTORY_POLL_MS } from '../../features/history/query/read-pages.ts'
export { MAX_SORTED_ENTRIES } from '../../features/history/query/merge-stores.ts'
export { MAX_CHAIN_LENGTH } from '../../features/history/query/cause-chain.ts'
export { MAX_EXPLAINED_ENTRIES } from '../../features/history/query/entry-lookup.ts'
export { MAX_SCRAPERS, SCRAPE_REQUEST_MS } from '../../telemetry/endpoint.ts'
export { MAX_MEASURED_FUNCTIONS } from '../../telemetry/metrics.ts'
export { MAX_SPAN_TEXT, MAX_SPAN_STACK } from '../../telemetry/tracer.ts'
export { MAX_FIRINGS } from '../../testing/fake-clock.ts'
export { MAX_TEST_ACTORS } from '../../testing/test-mesh.ts'
export { MAX_FAULT_MS, MAX_FAULTS } from '../../features/chaos/fault.ts'
export { MAX_PLANNED_DELAY_MS } from '../../features/chaos/plan-faults.ts'
export { MAX_STABLE_MS, RECOVER_MS } from '../../features/chaos/chaos-run.ts'
export { MAX_JOURNAL_BYTES } from '../../patterns/pool/batch-journal.ts'
export { MAX_POOL_BATCH, MAX_POOL_BATCH_BYTES, POOL_BATCH_MS } from '../../patterns/pool/batcher.ts'
export { POOL_BACKOFF_MS, POOL_BACKOFF_MAX_MS, POOL_LAST_WORKER_BACKOFF_MS } from '../../patterns/pool/pool-hosts.ts'
export { POOL_READ_AHEAD } from '../../patterns/pool/pool-map.ts'
export { MAX_POOL_SIZE, POOL_IDLE_MS, POOL_WAIT_MS } from '../../patterns/pool/pool-settings.ts'
export { MAX_POOL_QUEUE, MAX_POOL_SENDS } from '../../patterns/pool/scheduler.ts'
export { POOL_RECALL_MS } from '../../patterns/pool/worker-call.ts'
export {
  GUEST_CONNECTIONS,
  GUEST_CALLS,
  GUEST_BYTES_PER_SECOND,
  GUEST_INVITATION_MS,
} from '../../features/gateway/invite-guest.ts'
export { MAX_GUEST_EXCESS_BYTES } from '../../features/gateway/byte-limiter.ts'
export { MAX_GUEST_INVITATIONS } from '../../features/gateway/gateway-files.ts'
export { GATEWAY_PROBE_MS, MAX_GATEWAY_CONNECTIONS, MAX_UNADMITTED_GUESTS } from '../../features/gateway/limits.ts'
export { MAX_GUEST_BUILTIN_CALLS } from '../../features/gateway/upstream.ts'
export { GUEST_CANCEL_MS, GUEST_DISCONNECT_MS, GUEST_ENTRIES_PER_MINUTE } from '../../features/gateway/guest-account.ts'
export { GUEST_EXPIRY_CHECK_MS } from '../../features/gateway/guest-accounts.ts'
export { GUEST_RECONNECT_MS } from '../../features/guest/guest-actor.ts'
export { PAGE_PING_MS, PAGE_SILENT_PINGS } from '../../web/connection.ts'
export { PAGE_DIAL_MS } from '../../web/dial.ts'
export { PAGE_MAX_BACKOFF_MS, PAGE_OFFLINE_WAIT_MS } from '../../web/session.ts'
export { MAX_ASKED_AT_ONCE, OBSERVER_ACK_MS } from '../../features/observer/ask-all.ts'
export { SAME_EVENT_MS, MAX_COMPARED_EVENTS } from '../../features/observer/event-cursor.ts'
export { MAX_GATES_TRIED } from '../../features/observer/first-to-answer.ts'
export { GATE_PROBE_MS, GATE_SILENCE_MS } from '../../features/observer/gate-follower.ts'
export { MAX_SEEN_SOURCES } from '../../features/observer/seen-items.ts'
export { OBSERVE_AGAIN_MS } from '../../features/observer/tree-follower.ts'
