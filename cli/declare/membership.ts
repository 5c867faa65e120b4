import { Command, Option } from 'commander'
import { PROFILES } from '../kit/input/choices.ts'
import { loosenChoices, refuseRepeats } from '../kit/input/read-declared.ts'
import { readCount, readPort, readWords } from '../kit/input/read-option.ts'
import { readDuration, readExpiry } from '../kit/input/read-time.ts'
import { commandGroup, Declaration, type OptionsOf, STORE } from '../kit/subcommands/declaration.ts'

/** The subcommands that manage mesh membership. */
export const membershipCommands = commandGroup('Manage membership:', declare, {
  up: async () => (await import('../commands/up.ts')).up,
  install: async () => (await import('../commands/install.ts')).install,
  uninstall: async () => (await import('../commands/install.ts')).uninstall,
  warm: async () => (await import('../commands/warm.ts')).warm,
  invite: async () => (await import('../commands/membership.ts')).printInvitation,
  join: async () => (await import('../commands/membership.ts')).joinByInvitation,
  rotate: async () => (await import('../commands/rotate.ts')).rotate,
  ban: async () => (await import('../commands/ban.ts')).ban,
  unban: async () => (await import('../commands/ban.ts')).unban,
  leave: async () => (await import('../commands/membership.ts')).leaveMesh,
})

export type MembershipOptions = OptionsOf<typeof declare>

/** Parses the flags of `up` in a unit. It prints and throws a usage error as the command line does. */
export function readUpFlags(flags: readonly string[]): MembershipOptions['up'] {
  const { up } = declare(new Declaration(new Command().exitOverride(), ''))
  loosenChoices(up)
  refuseRepeats(up)
  return up.parse(flags, { from: 'user' }).opts()
}

function declare(declaration: Declaration) {
  return {
    up: withRootOptions(
      declaration.ofMesh('up', 'runs a resident root, which keeps this machine in the mesh until it is stopped', [
        'greenroom up',
        'greenroom up --port 4001 --detach',
        'greenroom up --metrics :9464',
        'greenroom up --gateway :4002',
        'greenroom up --allow-spawn --max-actors 8 --tag gpu',
      ]),
    )
      .option('--detach', 'runs in the background once started')
      .option('--dry-run', "only checks that the start would keep the last one's --grants and store"),
    install: withRootOptions(
      declaration.ofMesh('install', "runs 'up' as a systemd service, or applies other flags or a new package to it", [
        'sudo greenroom install --tag web --allow-code --proxy',
        'sudo greenroom install --tag web --allow-code --join -',
        'sudo greenroom install',
        'greenroom install --tag web --allow-code --dry-run',
      ]),
    )
      .option('--proxy', "also runs 'proxy --follow' for this machine's Caddy; default as before")
      .option('--no-proxy', 'removes that service')
      .option('--dry-run', 'prints what it would do'),
    uninstall: declaration
      .ofMesh('uninstall', "stops and removes the services of 'install', and keeps the data", [
        'sudo greenroom uninstall',
      ])
      .option('--dry-run', 'prints what it would do'),
    warm: declaration.sub('warm', 'fills the caches that speed up a start; for the build of an image', [
      'greenroom warm',
      'node_modules/.bin/greenroom warm',
    ]),
    invite: declaration
      .ofMesh('invite', 'prints an invitation that lets other machines join the mesh', [
        'greenroom invite',
        'greenroom invite --expires 1h --uses 5',
        "greenroom invite --can 'call shop#price' --expires 30d",
      ])
      .option(
        '--expires <time>',
        'how long the invitation is valid, such as 30m or 7d, or until when; default 24h, or 7d for a guest',
        readExpiry,
      )
      .option('--uses <number>', 'how many machines may use the invitation', readCount)
      .option(
        '--can <right...>',
        "invites a guest of this machine's gateway, with only these rights and without the secret",
      )
      .option('--max-connections <number>', 'connections that its guests may have at a time; default 256', readCount)
      .option('--max-calls <number>', 'calls and streams that its guests may run at a time; default 1024', readCount)
      .option('--max-bytes-per-second <number>', "its guests' traffic, from 65536; default 67108864", readCount)
      .option(
        '--address <address...>',
        'host:port or multiaddrs to put in the invitation; default the addresses that local programs listen on',
        readWords,
      ),
    join: declaration
      .sub('join', 'accepts an invitation, so that programs on this machine can join its mesh by name', [
        'greenroom join greenroom:AbCd…',
        'ssh studio greenroom invite --uses 1 | greenroom join -',
      ])
      .argument(
        '<invitation>',
        "output of 'greenroom invite'; - reads it from standard input, which keeps it out of process lists",
      ),
    rotate: declaration
      .ofMesh('rotate', 'replaces the secret of a running mesh; banned members do not receive the new one', [
        'greenroom rotate',
        'greenroom rotate --mesh studio --overlap 10m',
      ])
      .option('--overlap <time>', 'how long the old secret stays valid, 1s to 1h; default 1m', readDuration),
    ban: declaration
      .ofMesh(
        'ban',
        "bans a member's machine from the mesh, and replaces the secret; without an argument, lists the bans",
        ['greenroom ban stolen-laptop --reason "stolen on Monday"', 'greenroom ban'],
      )
      .argument('[member]', 'member name, peer id or id suffix; the member may be offline')
      .option('-r, --reason <words>', 'reason, shown in the list of bans')
      .option(
        '--rotate',
        'replaces the secret even if no root has that name, as for a machine that has only run commands',
      ),
    unban: declaration
      .ofMesh('unban', 'lifts a ban; the member also needs a new invitation', ['greenroom unban stolen-laptop'])
      .argument('<member>', 'member name, peer id or id suffix'),
    leave: declaration.ofMesh(
      'leave',
      "stops this machine's resident root and deletes its stored membership of the mesh, but no entities or persisted data",
      ['greenroom leave --mesh studio'],
    ),
  }
}

/** The flags that `up` and `install` share. */
function withRootOptions(command: ReturnType<Declaration['ofMesh']>) {
  return command
    .option('--port <number>', 'TCP port to listen on, on all interfaces, IPv4 and IPv6', readPort, 4001)
    .option(
      '--listen <address...>',
      'host:port, :port, ws:// or sp+tcp:// URLs or multiaddrs to listen on, instead of --port',
      readWords,
    )
    .option('--announce <address...>', 'host:port, URLs or multiaddrs to advertise, behind NAT or a proxy', readWords)
    .option('--join <invitation>', 'accepts an invitation first; - reads it from standard input')
    .addOption(
      new Option(
        '--relay <how>',
        'off: neither relays nor is relayed. By default a relay is found when needed. To set one up in advance: offer is a relay, use is reached through one, auto only if it cannot be dialled',
      ).choices(['off', 'offer', 'use', 'auto']),
    )
    .option('--port-mapping', 'asks the router to forward a port to this root (UPnP)')
    .option('--mdns', 'discovers roots with the same mesh secret on the local network (mDNS)')
    .option('--name <name>', "this root's name; default the hostname")
    .addOption(
      new Option(
        '--profile <profile>',
        'network type, which sets the failure detection timeouts: loopback, lan or wan; default lan, or wan after joining a wan mesh',
      ).choices(PROFILES),
    )
    .option(
      '--metrics <address>',
      'serves /metrics, /healthz and /readyz: :9464 on loopback, [::]:9464 on all interfaces',
    )
    .option('--dashboard [address]', 'serves the web dashboard on a loopback port; default :7070')
    .option(
      '--act',
      'with --dashboard: lets the page stop actors, set log levels, steer runs, and retry or drop timers',
    )
    .option('--tag <word...>', 'tags that programs can select this root by', readWords)
    .option(
      '--allow-spawn [directory]',
      'lets mesh members start actors here, from modules in the directory (default the current one) or packages installed for it',
    )
    .option('--allow-code', 'lets mesh members ship and deploy any code here, as this user; implies --allow-spawn')
    .option('--code-cache-mb <number>', 'size of the code cache in MiB; default 2048', readCount)
    .option('--proxy-address <address>', "IP address or DNS name at which a proxy reaches this host's deployments")
    .option('--max-actors <number>', 'maximum number of hosted actors, 1 to 4096; default 64', readCount)
    .option(
      '--max-actors-per-peer <number>',
      'maximum number of hosted actors per requesting actor; default 32, or --max-actors if lower',
      readCount,
    )
    .option('--allow-chaos', "lets 'greenroom chaos' kill, freeze, cut off and slow this root and its actors")
    .option('--allow-debug', 'lets mesh members debug this root and its actors, and so run any code here')
    .option('--gateway <address...>', 'accepts guests at host:port, :port or, for browsers, ws://host:port', readWords)
    .option(
      '--gateway-announce <address...>',
      "addresses for guests' invitations, such as wss://host behind a proxy",
      readWords,
    )
    .addOption(
      new Option(
        '--grants <mode>',
        "required: answers only members with a grant, see 'greenroom grant'; default open",
      ).choices(['open', 'required']),
    )
    .option(...STORE)
    .option('--no-history', 'records no history, and keeps no copies for other machines')
}
