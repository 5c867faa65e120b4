import { workingDirectory } from './working-directory.ts'

/** What a process has from the one that started it. */
export interface Surroundings {
  /** Missing when it was removed. */
  readonly directory: string | undefined
  readonly variables: NodeJS.ProcessEnv
}

/** What has changed around a process that was started before it got its name. */
export interface SurroundingsMessage {
  readonly type: 'surroundings'
  readonly directory: string | undefined
  /** Those that are different; without a value those that are gone. */
  readonly variables: Readonly<Record<string, string | undefined>>
}

/** What a child that starts now has. */
export function surroundings(): Surroundings {
  return { directory: workingDirectory(), variables: environment() }
}

/**
 * The variables that children inherit. An invitation is only for the root that reads it. The variable that `node --watch` sets
 * would make Node report every import on the child's private channel.
 */
export function environment(): NodeJS.ProcessEnv {
  const { GREENROOM_JOIN: _invitation, WATCH_REPORT_DEPENDENCIES: _watch, ...inherited } = process.env
  return inherited
}

/** What a child that started then does not know; `undefined` when nothing has changed. */
export function changesSince(before: Surroundings): SurroundingsMessage | undefined {
  const now = surroundings()
  const names = new Set([...Object.keys(before.variables), ...Object.keys(now.variables)])
  const changed = [...names].filter((name) => before.variables[name] !== now.variables[name])
  const moved = now.directory !== before.directory
  if (!moved && changed.length === 0) return undefined
  return {
    type: 'surroundings',
    directory: moved ? now.directory : undefined,
    variables: Object.fromEntries(changed.map((name) => [name, now.variables[name]])),
  }
}

/** @throws Error when the directory cannot be entered */
export function takeOver({ directory, variables }: SurroundingsMessage): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === undefined) delete process.env[name]
    else process.env[name] = value
  }
  if (directory !== undefined) process.chdir(directory)
}
