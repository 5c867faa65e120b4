import { Option } from 'commander'
import { PROFILES } from '../kit/input/choices.ts'
import { readWords } from '../kit/input/read-option.ts'
import { readTimeout } from '../kit/input/read-time.ts'
import { commandGroup, type Declaration, type OptionsOf } from '../kit/subcommands/declaration.ts'

/** The bridge to nanomsg. */
export const nngCommands = commandGroup('Call and control actors:', declare, {
  nng: async () => (await import('../commands/nng.ts')).nng,
})

export type NngOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    nng: declaration
      .ofMesh('nng', 'lets nanomsg and nng programs on this machine call actors and read topics', [
        "greenroom nng --rep tcp://127.0.0.1:5555 --can 'call shop#price'",
        "greenroom nng --pub ipc:///run/shop/prices.sock --can 'subscribe prices'",
      ])
      .option('--rep <url>', 'answers REQ sockets on this loopback tcp:// or ipc:// address')
      .option('--pub <url>', 'forwards topics to SUB sockets on this loopback tcp:// or ipc:// address')
      .option('--can <rights...>', "required: what clients may do, such as 'call shop#*' or 'subscribe prices'")
      .option('--topic <names...>', 'topics for --pub; default those that --can names', readWords)
      .addOption(new Option('--format <format>', 'encoding for --pub').choices(['json', 'msgpack']).default('json'))
      .option('--timeout <time>', 'time limit of each call; default 10m', readTimeout)
      .option('--name <name>', 'actor name of the bridge', 'nng')
      .option('--history', "records history, as 'greenroom up' does")
      .addOption(new Option('--profile <profile>', "network type; default the mesh's").choices(PROFILES)),
  }
}
