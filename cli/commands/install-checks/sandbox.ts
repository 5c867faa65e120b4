// What the service of a host may do, by its unit and the operator's drop-ins.
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { dropInsOf, HOST_USER, HOST_VARIABLES, hostUnit, readIfThere } from '../../install/places.ts'
import { attempt, hostAccount } from '../../install/system.ts'
import { hostUnitText, splitCommand } from '../../install/units.ts'

const HOME_FOLDERS = ['/home', '/root', '/run/user']
export const TEMPORARY_FOLDERS = ['/tmp', '/var/tmp']
const OFF = new Set(['no', 'false', 'off', '0'])
/** Stands in for the host's user before that exists. */
const NOBODY = { uid: 65_534, gid: 65_534 }

export type Access = 'read' | 'write'

export class Sandbox {
  readonly #mesh: string
  readonly #text: string

  /** @param dropIns their texts, in order */
  constructor(mesh: string, dropIns: readonly string[] = dropInsOf(mesh).map((file) => readIfThere(file) ?? '')) {
    this.#mesh = mesh
    this.#text = [hostUnitText({ mesh, program: [], flags: [] }), ...dropIns].join('\n').replaceAll('\\\n', ' ')
  }

  /** Why the service cannot use an absolute path, with the cure. */
  whyUnreachable(path: string, access: Access): string | undefined {
    const real = realPathOf(path)
    // These are made or mounted at the start, so they may look different now.
    if (this.#ownFolders.includes(path) || isWithin(path, this.#mounts(access)) || isWithin(path, ['/run/credentials']))
      return undefined
    const hidden = this.whyHidden(path) ?? this.whyHidden(real)
    if (hidden !== undefined)
      return `${hidden}: move it, as to ${access === 'read' ? '/etc/greenroom' : '/var/lib/greenroom'}`
    if (access === 'write' && !this.#isWritable(real))
      return `${real} is read-only for the service: use /var/lib/greenroom, or ${this.howToAdd(`ReadWritePaths=${real}`)}`
    if (process.getuid?.() === 0 && !existsSync(path)) return `${path} does not exist: create it, or correct the path`
    if (this.allowsUser(path, access)) return undefined
    return `the user ${HOST_USER} may not ${access} ${path}: change its owner or mode, or that of a folder above it`
  }

  whyHidden(path: string): string | undefined {
    const hidden = [
      ...(this.#isOn('ProtectHome') && this.#words('ProtectHome').at(-1) !== 'read-only' ? HOME_FOLDERS : []),
      ...(this.#isOn('PrivateTmp') ? TEMPORARY_FOLDERS : []),
      ...this.#paths('InaccessiblePaths'),
    ]
    return isWithin(path, hidden) && !isWithin(path, this.#mounts('read'))
      ? `the service cannot see ${path}`
      : undefined
  }

  /** Also true where that cannot be tried: without root or `setpriv`, or if a drop-in changes the user or its groups. */
  allowsUser(path: string, access: Access): boolean {
    if (process.getuid?.() !== 0 || this.#hasOtherUser) return true
    const account = hostAccount()
    const { uid, gid } = account ?? NOBODY
    const asUser = ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, account ? '--init-groups' : '--clear-groups']
    const script = `test ${access === 'read' ? '-r' : '-w'} "$0" || echo denied`
    return attempt([...asUser, '/bin/sh', '-c', script, path]).stdout === ''
  }

  allowsPort(port: number): boolean {
    const lowest = Number(readIfThere('/proc/sys/net/ipv4/ip_unprivileged_port_start') ?? 1_024)
    const capabilities = this.#words('AmbientCapabilities').map((name) => name.toUpperCase())
    return port >= lowest || this.#hasOtherUser || capabilities.includes('CAP_NET_BIND_SERVICE')
  }

  /** It names a file, because `systemctl edit` refuses a unit that is not installed yet. */
  howToAdd(setting: string): string {
    return `put ${setting} under [Service] in /etc/systemd/system/${hostUnit(this.#mesh)}.d/override.conf`
  }

  get #hasOtherUser(): boolean {
    const names = ['User', 'Group', 'SupplementaryGroups'].flatMap((setting) => this.#words(setting))
    return names.some((name) => name !== HOST_USER)
  }

  get #ownFolders(): string[] {
    const parents = { State: '/var/lib', Runtime: '/run', Cache: '/var/cache', Logs: '/var/log' }
    const ofUnit = Object.entries(parents).flatMap(([kind, parent]) =>
      this.#words(`${kind}Directory`).map((name) => resolve(parent, name)),
    )
    return [...ofUnit, HOST_VARIABLES.XDG_STATE_HOME, join(HOST_VARIABLES.XDG_STATE_HOME, 'greenroom')]
  }

  #isWritable(path: string): boolean {
    if (isWithin(path, [...this.#ownFolders, ...this.#paths('ReadWritePaths'), '/dev'].map(realPathOf))) return true
    if (isWithin(path, HOME_FOLDERS)) return !this.#isOn('ProtectHome')
    return this.#words('ProtectSystem').at(-1) !== 'strict'
  }

  /** Each is given as `source`, or as `source:target`. */
  #mounts(access: Access): string[] {
    const mounts = [...this.#paths('BindPaths'), ...(access === 'read' ? this.#paths('BindReadOnlyPaths') : [])]
    return mounts.map((mount) => mount.split(':')[1] ?? mount)
  }

  #isOn(setting: string): boolean {
    return !OFF.has(this.#words(setting).at(-1) ?? 'no')
  }

  #paths(setting: string): string[] {
    return this.#words(setting).map((word) => resolve(word.replace(/^[-+]+/, '')))
  }

  /** The lines of a setting add up, and an empty one drops those before it. */
  #words(setting: string): string[] {
    const lines = this.#text.matchAll(new RegExp(`^[ \\t]*${setting}[ \\t]*=(.*)$`, 'gm'))
    const values = Array.from(lines, ([, value]) => value!.trim())
    return values.slice(values.lastIndexOf('') + 1).flatMap((value) => splitCommand(value, this.#mesh))
  }
}

function isWithin(path: string, folders: readonly string[]): boolean {
  return folders.some((folder) => join(path, '/').startsWith(join(folder, '/')))
}

/** Follows the links in the part of a path that exists. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path))
}
