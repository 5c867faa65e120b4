// Writes the units of a host, and reads the flags back from one.
import {
  envFile,
  HOME_FOLDER,
  HOST_USER,
  HOST_VARIABLES,
  hostUnit,
  RUNTIME_FOLDER,
  SITES_FOLDER,
  sitesFile,
  UNIT_HEADER,
} from './places.ts'

/** What a unit runs. */
export interface Service {
  readonly mesh: string
  /** Node and the file of the command, or a shell and the launcher. */
  readonly program: readonly string[]
  /** Set if the launcher is about to change, which needs a restart. */
  readonly hasNewLauncher?: boolean
  /** Those of `up`, without the mesh. */
  readonly flags: readonly string[]
}

const ENVIRONMENT = Object.entries(HOST_VARIABLES)
  .map((pair) => pair.join('='))
  .join(' ')

const SANDBOX = `ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
NoNewPrivileges=yes
# Netlink is needed to list this machine's addresses.
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK`

export function hostUnitText(service: Service): string {
  return `${UNIT_HEADER}
[Unit]
Description=greenroom host of mesh ${service.mesh}
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
# The root reports through systemd-notify once its deployments serve, and after two minutes in any case.
Type=notify
NotifyAccess=all
TimeoutStartSec=180
User=${HOST_USER}
SyslogIdentifier=greenroom
# Holds the secret, the identity, the code cache, the deployments and their files.
StateDirectory=greenroom greenroom/work
StateDirectoryMode=0700
# It is in memory, so programs still start when the disk is full.
RuntimeDirectory=greenroom
RuntimeDirectoryMode=0700
RuntimeDirectoryPreserve=yes
# Deployed files and shipped actors write to the working directory.
WorkingDirectory=${HOME_FOLDER}/work
Environment=${ENVIRONMENT}
# Variables for every deployment, such as GREENROOM_STORE.
EnvironmentFile=-${envFile(service.mesh)}
${startLine(service)}
SuccessExitStatus=143
Restart=on-failure
RestartSec=2
# Only the root gets SIGTERM, so that it can drain its deployments before they stop.
KillMode=mixed
# At least twice the longest --drain, plus 15 s. A drain is 30 s by default.
TimeoutStopSec=90
# The root restarts a deployment that the kernel kills for lack of memory. By default systemd would stop the whole unit.
OOMPolicy=continue
LimitNOFILE=65536

# Deployments can write only to ${HOME_FOLDER} and their own /tmp. ReadWritePaths adds other folders.
${SANDBOX}

[Install]
WantedBy=multi-user.target
`
}

/** Overrides a command that one of the user's drop-ins has set. */
export function dropInText(service: Service): string {
  return `${UNIT_HEADER}\n[Service]\nExecStart=\n${startLine(service)}\n`
}

export function proxyUnitText({ mesh, program }: Service): string {
  return `${UNIT_HEADER}
[Unit]
Description=greenroom's sites of mesh ${mesh} for Caddy
After=${hostUnit(mesh)} caddy.service
StartLimitIntervalSec=0

[Service]
User=${HOST_USER}
SyslogIdentifier=greenroom-proxy
StateDirectory=${SITES_FOLDER.replace('/var/lib/', '')}
Environment=${ENVIRONMENT}
EnvironmentFile=-${envFile(mesh)}
ExecStart=${commandLine([...program, 'proxy', '--mesh', mesh, '--follow', '--file', sitesFile(mesh)])}
SuccessExitStatus=143
Restart=always
RestartSec=2
ReadWritePaths=${HOME_FOLDER} ${RUNTIME_FOLDER}
${SANDBOX}

[Install]
WantedBy=multi-user.target
`
}

function startLine({ mesh, program, flags }: Service): string {
  return `ExecStart=${commandLine([...program, 'up', '--mesh', mesh, ...flags])}`
}

/** systemd expands `%` and `$`, also inside quotes, and reads the escapes of C. */
function commandLine(words: readonly string[]): string {
  const escape = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
  const quote = (word: string): string =>
    // oxlint-disable-next-line no-control-regex -- a line end would begin another setting
    /^[\w@+=:,./-]+$/.test(word) ? word : `"${word.replaceAll(/["\\\x00-\x1f]/g, escape).replaceAll(/[%$]/g, '$&$&')}"`
  return words.map(quote).join(' ')
}

/** The flags of `up` in the last `ExecStart` of a unit and its drop-ins, without the mesh and an invitation. */
export function flagsIn(unitText: string, mesh: string): string[] | undefined {
  const lines = unitText.replaceAll(/\\\n/g, ' ').matchAll(/^[ \t]*ExecStart[ \t]*=(.*\S.*)$/gm)
  const words = splitCommand([...lines].at(-1)?.[1] ?? '', mesh)
  if (!words.includes('up')) return undefined
  const flags = words.slice(words.indexOf('up') + 1)
  const isLeftOut = (flag: string | undefined): boolean => ['--mesh', '-m', '--join'].includes(flag ?? '')
  return flags.filter((word, index) => !isLeftOut(word.split('=')[0]) && !isLeftOut(flags[index - 1]))
}

export function splitCommand(line: string, instance: string): string[] {
  const unescape = (text: string): string => {
    if (text.startsWith('\\x')) return String.fromCharCode(Number.parseInt(text.slice(2), 16))
    return text === '%i' ? instance : text.slice(1)
  }
  const words = line.matchAll(/"((?:[^"\\]|\\.)*)"|'([^']*)'|(\S+)/g)
  return Array.from(words, (found) =>
    (found[1] ?? found[2] ?? found[3]!).replaceAll(/\\x[\da-f]{2}|\\.|%[%i]|\$\$/gi, unescape),
  )
}
