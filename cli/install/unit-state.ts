import { statSync } from 'node:fs'
import { readIfThere, unlessAbsent } from './places.ts'
import { attempt, hasSystemd } from './system.ts'

/** What systemd knows of a unit. */
export interface UnitState {
  /** Its file, which may be a template, and then its drop-ins. None if the unit is unknown. */
  readonly files: readonly { readonly path: string; readonly text: string }[]
  /** When its process started, in milliseconds since the epoch. Undefined unless it is active. */
  readonly activeSince: number | undefined
  readonly isEnabled: boolean
}

const PROPERTIES = 'FragmentPath,DropInPaths,ActiveState,UnitFileState,ExecMainStartTimestampMonotonic'

export function readUnit(unit: string): UnitState {
  const lines = hasSystemd() ? attempt(['systemctl', 'show', `--property=${PROPERTIES}`, '--', unit]).stdout : ''
  const value = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(lines)?.[1] ?? ''
  const paths = `${value('FragmentPath')} ${value('DropInPaths')}`.split(' ').filter((path) => path !== '')
  const ageMs = Number(process.hrtime.bigint()) / 1e6 - Number(value('ExecMainStartTimestampMonotonic')) / 1e3
  return {
    files: paths.map((path) => ({ path, text: readIfThere(path) ?? '' })),
    activeSince: value('ActiveState') === 'active' ? Date.now() - ageMs : undefined,
    isEnabled: value('UnitFileState') === 'enabled',
  }
}

/** Whether a unit runs, and has started after the last change of its own files and of some others. */
export function isUpToDate({ files, activeSince }: UnitState, others: readonly string[]): boolean {
  // npm gives all files one modification time, but cannot set this one.
  const changedAt = (path: string): number => unlessAbsent(() => statSync(path).ctimeMs) ?? 0
  const paths = [...files.map(({ path }) => path), ...others]
  return activeSince !== undefined && paths.every((path) => changedAt(path) < activeSince)
}
