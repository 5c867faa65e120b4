// Where `greenroom install` puts things.
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'

export const HOST_USER = 'greenroom'
export const HOME_FOLDER = '/var/lib/greenroom'
export const RUNTIME_FOLDER = '/run/greenroom'
export const SETTINGS_FOLDER = '/etc/greenroom'
const UNITS_FOLDER = '/etc/systemd/system'
/** Caddy runs as a user of its own, which must not see the host's other files. */
export const SITES_FOLDER = '/var/lib/greenroom-proxy'
/** Exists only if Node is in a folder with a version in its name. */
export const LAUNCHER_FOLDER = '/usr/local/lib/greenroom'
export const CADDYFILE = '/etc/caddy/Caddyfile'

/** What a process needs to find the host's files. */
export const HOST_VARIABLES = { XDG_RUNTIME_DIR: RUNTIME_FOLDER, XDG_STATE_HOME: `${HOME_FOLDER}/state` } as const

/** The first line of each unit file that `install` writes. */
export const UNIT_HEADER =
  "# Written by 'greenroom install', which replaces this file. Add settings with 'systemctl edit'."

export function hostUnit(mesh: string): string {
  return `greenroom@${mesh}.service`
}

export function proxyUnit(mesh: string): string {
  return `greenroom-proxy@${mesh}.service`
}

export function unitFile(unit: string): string {
  return join(UNITS_FOLDER, unit)
}

/** Drop-ins apply in the order of their names, so this one comes after those of `systemctl edit`. */
export function lastDropIn(mesh: string): string {
  return join(UNITS_FOLDER, `${hostUnit(mesh)}.d`, 'zz-greenroom-install.conf')
}

/** The drop-ins of a host's unit in the order in which they apply, also those that systemd has not loaded yet. */
export function dropInsOf(mesh: string): string[] {
  const folders = [UNITS_FOLDER, '/run/systemd/system', '/usr/lib/systemd/system'].flatMap((parent) =>
    ['service', hostUnit(''), hostUnit(mesh)].map((unit) => join(parent, `${unit}.d`)),
  )
  const files = folders.flatMap((folder) => namesIn(folder).map((name) => join(folder, name)))
  return files.filter((file) => file.endsWith('.conf')).toSorted((a, b) => basename(a).localeCompare(basename(b)))
}

export function envFile(mesh: string): string {
  return join(SETTINGS_FOLDER, `${mesh}.env`)
}

/** `uninstall` keeps a copy of each unit here, so that the next `install` has the same flags. */
export function removedUnitFile(unit: string): string {
  return join(SETTINGS_FOLDER, `${unit}.removed`)
}

export function sitesFile(mesh: string): string {
  return join(SITES_FOLDER, `${mesh}.caddy`)
}

/** The meshes for which `install` has made this machine a host. */
export function installedMeshes(): string[] {
  const meshes = namesIn(UNITS_FOLDER).flatMap((name) => /^greenroom@(.+)\.service$/.exec(name)?.[1] ?? [])
  return meshes.filter((mesh) => readIfThere(unitFile(hostUnit(mesh)))?.startsWith(UNIT_HEADER))
}

/** The meshes whose secrets the host's user has, also under the example unit or after `uninstall`. */
export function storedMeshes(): string[] {
  const names = namesIn(join(HOST_VARIABLES.XDG_STATE_HOME, 'greenroom'))
  const meshes = names.flatMap((name) => /^(.+)\.kept$/.exec(name)?.[1] ?? [])
  return meshes.filter((mesh) => names.includes(`${mesh}.json`) || names.includes(`${mesh}.member`))
}

export function readIfThere(file: string): string | undefined {
  return unlessAbsent(() => readFileSync(file, 'utf8'))
}

function namesIn(folder: string): string[] {
  return unlessAbsent(() => readdirSync(folder))?.toSorted() ?? []
}

/** A dry run needs no root, and takes what it may not read as absent. */
export function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}
