import { existsSync } from 'node:fs'
import { hasSignals } from '../../node/system/platform.ts'
import type { Variables } from '../records/deployment.ts'

const BASH = '/bin/bash'

/** The options of `spawn` that choose the shell for a script. */
interface Shell {
  readonly shell: string | true
  readonly argv0?: string
}

/** Debian's `sh` drops a variable whose name has a dot or a dash. bash passes it on, and under that name acts as `sh`. */
export function shellFor(variables: Variables): Shell {
  if (!hasSignals) return { shell: true }
  return unusualNames(variables).length > 0 && existsSync(BASH) ? { shell: BASH, argv0: 'sh' } : { shell: '/bin/sh' }
}

/** A note if this host may not pass on some variables. */
export function noteDroppedVariables(variables: Variables): string | undefined {
  const names = unusualNames(variables)
  if (names.length === 0 || shellFor(variables).shell !== '/bin/sh') return undefined
  return `this host's sh may drop ${names.join(', ')}: install bash there, or use only letters, digits and _ in names`
}

function unusualNames(variables: Variables): string[] {
  return variables.map(([name]) => name).filter((name) => /\W/.test(name))
}
