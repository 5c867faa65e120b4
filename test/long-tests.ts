/** The files that `npm run test:long` runs and `npm test` leaves out. */
export const LONG_TESTS = [
  // Installs, other Node versions, launchers, Wine and the soak.
  'package/*',
  'bench/bench',
  'examples/examples',
  // Storms, fuzzing and long simulations.
  'hosts/{storm,partitions}',
  'simulator/{simulation,mutants/mutations,targets/targets}',
  'nursery/random-deaths',
  'discovery/core/{core-fuzz,healing}',
  'rpc/wire/{fuzz-frames,fuzz-live,hostile-peer}',
  'node/network/libp2p-internals/fast-path-{soak,hostile,fallback}',
  // Tests that wait out real timeouts, or watch memory over many runs.
  'hosts/{nat,moving,names,examples,port-mapping}',
  'nursery/process/{busy-actors,memory,child-entry}',
  'nursery/root/{uptime,graceful-stop}',
  'node/network/connections/duplicate-connections',
  // Large sets of cases on many processes.
  'nursery/one-cancels-all',
  'nursery/placement/placement',
  'nursery/supervision/supervision-methods',
  'nursery/joining/membership',
  'nursery/mesh/{broadcast,claims}',
  'cli/{secrecy,commands/reboot,watch/watch-terminal}',
].map((name) => `test/${name}.test.ts`)
