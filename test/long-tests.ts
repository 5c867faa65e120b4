/** The files that `npm run test:long` runs in full. `npm test` runs only their tests with `{ tags: 'quick' }`. */
export const LONG_TESTS = [
  // Installs, other Node versions, launchers, Wine and the soak.
  'package/*',
  'bench/bench',
  'bench/network',
  'examples/examples',
  // Storms, fuzzing and long simulations.
  'hosts/{storm,partitions}',
  'simulator/{simulation,mutants/mutations,targets/targets}',
  'nursery/random-deaths',
  'discovery/core/{core-fuzz,healing}',
  'rpc/wire/{fuzz-frames,fuzz-live,hostile-peer}',
  'node/network/libp2p-internals/fast-path-{soak,hostile,fallback}',
  // Tests that wait out real timeouts, or watch memory over many runs.
  'hosts/{nat,moving,names,examples,port-mapping,one-port-changes,placement}',
  'nursery/process/{busy-actors,memory,child-entry}',
  'nursery/root/{uptime,graceful-stop}',
  'node/network/connections/duplicate-connections',
  // Large sets of cases on many processes.
  'nursery/{nursery,one-cancels-all,run-on-arbiter}',
  'nursery/events/actor-tree',
  'nursery/process/{boot-failures,orphans,start-methods}',
  'nursery/root/signals',
  'patterns/pool/pool-processes',
  'rpc/caller/reconnect',
  'patterns/service/drain',
  'patterns/{topic/faults,operators/libraries}',
  'cli/commands/topic',
  'rpc/codec/released-codec',
  'cli/{command,commands/completion,commands/membership}',
  'nursery/history/{why,hosts,durability}',
  'nursery/placement/placement',
  'nursery/supervision/{supervision,supervision-methods}',
  'nursery/joining/{membership,named-mesh}',
  'nursery/mesh/{broadcast,claims,quorum}',
  'cli/{secrecy,commands/reboot,watch/watch-terminal}',
].map((name) => `test/${name}.test.ts`)
