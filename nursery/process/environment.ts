import { workingDirectory } from './working-directory.ts'

/** The working directory and environment variables that a child inherits. */
export interface ProcessEnvironment {
  /** Missing if the directory was removed. */
  readonly directory: string | undefined
  readonly variables: NodeJS.ProcessEnv
}

/** Updates a child's environment after its process has started. */
export interface EnvironmentMessage {
  readonly type: 'environment'
  readonly directory: string | undefined
  /** The changed variables. `undefined` deletes one. */
  readonly variables: Readonly<Record<string, string | undefined>>
}

export function processEnvironment(): ProcessEnvironment {
  return { directory: workingDirectory(), variables: environment() }
}

/**
 * The variables that children inherit. An invitation is only for the root that reads it. The variable that `node --watch` sets
 * would make Node report every import on the child's IPC channel.
 */
export function environment(): NodeJS.ProcessEnv {
  const { GREENROOM_JOIN: _invitation, WATCH_REPORT_DEPENDENCIES: _watch, ...inherited } = process.env
  return inherited
}

/** Returns the changes since `before`, or `undefined` if there are none. */
export function changesSince(before: ProcessEnvironment): EnvironmentMessage | undefined {
  const now = processEnvironment()
  const names = new Set([...Object.keys(before.variables), ...Object.keys(now.variables)])
  const changed = [...names].filter((name) => before.variables[name] !== now.variables[name])
  const moved = now.directory !== before.directory
  if (!moved && changed.length === 0) return undefined
  return {
    type: 'environment',
    directory: moved ? now.directory : undefined,
    variables: Object.fromEntries(changed.map((name) => [name, now.variables[name]])),
  }
}

/** Applies the changes to this process. @throws Error if the directory cannot be entered */
export function applyEnvironment({ directory, variables }: EnvironmentMessage): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === undefined) delete process.env[name]
    else process.env[name] = value
  }
  if (directory !== undefined) process.chdir(directory)
}
