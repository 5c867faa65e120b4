// What the recorder of hosts and its test share.
import { join } from 'node:path'
import type { FolderImage } from './folder-image.ts'

/** The files of three machines: the host `alpha`, the member `laptop`, and `guest`. */
export interface RecordedHosts {
  readonly recordedAt: number
  /** The peer id of alpha's resident root. */
  readonly id: string
  /** It admits two machines, and the laptop has used it. */
  readonly invitation: string
  readonly revokedGuestInvitation?: string
  /** The ids of alpha's grants to the laptop. */
  readonly grants?: { readonly held: string; readonly revoked: string }
  readonly image: FolderImage
}

export const BANNED = '12D3KooWHFPFNj28QMG5g7NSpNKhhF3KwoQkRnSv6Qf2jMnYE6Ws'

/** Invitations and records hold their ports, so these are fixed. No other test uses this range. */
export function portsOf(release: string): { root: number; gateway: number; site: number } {
  const first = 18_000 + 10 * Number(release.split('.')[1])
  return { root: first, gateway: first + 1, site: first + 2 }
}

export function variablesOf(folder: string, machine: string): Record<string, string> {
  const home = join(folder, machine)
  return {
    XDG_RUNTIME_DIR: join(home, 'run'),
    XDG_STATE_HOME: join(home, 'state'),
    XDG_CONFIG_HOME: join(home, 'config'),
  }
}

/** The arguments that start alpha's resident root, with the features that a release has. */
export function upArguments(release: string, has: (first: string) => boolean): string[] {
  const { root, gateway } = portsOf(release)
  return [
    ...`up --mesh studio --name alpha --listen /ip4/127.0.0.1/tcp/${root} --profile lan --json`.split(' '),
    ...(has('0.2.0') ? ['--gateway', `127.0.0.1:${gateway}`] : []),
    ...(has('0.3.0') ? ['--allow-code'] : []),
  ]
}
