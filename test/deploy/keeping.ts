// What the tests of trials, catching up and --keep share.
import { expect } from 'vitest'
import { pollSlowly } from '../support/poll-slowly.ts'
import type { Studio } from './studio.ts'
import { rows } from './support.ts'

/** The name of the host, in deployed code. */
export const HOST = "process.env.XDG_STATE_HOME!.split('/').at(-2)"

/** Writes an edition that notes each of its starts, such as `two on beta`. @param top runs after that */
export function edition({ project }: Studio, name: string, top = ''): string {
  return project.write(name, { top: `note('${name} on ' + ${HOST} + (process.env.MOTTO ?? '')); ${top}` })
}

/** Code that crashes once it has been ready for a while. */
export function crashing(where = 'true'): string {
  return `if (${where}) setTimeout(() => { throw new Error('no database') }, 3_000)`
}

/** Waits until exactly these hosts run the shop, and the last that each has started is the given edition. */
export async function expectEditions({ project }: Studio, expected: Record<string, string>): Promise<void> {
  const check = async (): Promise<true> => {
    const running = (await rows()).filter(({ actor }) => actor !== null)
    const lastOn = (host: string) =>
      project
        .notes()
        .findLast((line) => line.includes(` on ${host}`))
        ?.split(' ')[0]
    expect(Object.fromEntries(running.map(({ host }) => [host.name, lastOn(host.name)]))).toEqual(expected)
    expect(new Set(running.map(({ version }) => version)).size).toBe(new Set(Object.values(expected)).size)
    return true
  }
  await pollSlowly('the hosts run the expected editions', check, 90_000)
}
