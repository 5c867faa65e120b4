// The two places where the topic model runs: a test mesh, and real processes.
import { setTimeout as delay } from 'node:timers/promises'
import { cutOff, fakeClock, openTestMesh } from '../../../../testing/index.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { type Ending, perform } from '../fixtures/participant.ts'

/** A root or a guest. */
export interface Top {
  perform(command: string, args: unknown[]): Promise<unknown>
  end(how: Ending): Promise<void>
  /** Stops all its traffic. Returns a function that heals the cut. */
  cut(): () => void
}

export interface World extends AsyncDisposable {
  /** Whether a root that is cut off still takes commands. */
  readonly runsWhileCut: boolean
  start(name: string, options: { join?: string; drainMs?: number; isGateway?: boolean }): Promise<Top>
  /** Lets a little time pass. */
  tick(): Promise<void>
}

export async function openMeshWorld(): Promise<World> {
  const clock = fakeClock({ mesh: true })
  const mesh = await openTestMesh({ mesh: 'model' })
  return {
    runsWhileCut: true,
    start: async (name, { isGateway = false, ...options }) => {
      const actor = await mesh.startActor(name, { ...options, ...(isGateway && { gateway: true }) })
      return {
        perform: (command, args) => actor.act(() => perform(command, args)),
        end: async (how) => {
          if (how === 'drain' && options.join === undefined) await mesh.act(() => actor.portal.drainActor())
          await (how === 'kill' ? actor.die() : actor.leave())
        },
        cut: () => cutOff(actor)[Symbol.dispose],
      }
    },
    tick: async () => {
      await clock.advance(100)
      await delay(1)
    },
    [Symbol.asyncDispose]: async () => {
      clock[Symbol.dispose]()
      await mesh[Symbol.asyncDispose]()
    },
  }
}

/** A cut is a frozen root here, and a drain begins with SIGTERM. */
export async function openProcessWorld(): Promise<World> {
  const programs: Program[] = []
  return {
    runsWhileCut: false,
    start: async (name, { isGateway = false, ...options }) => {
      const place = options.join === undefined ? { mesh: 'model', profile: 'loopback' } : {}
      const args = [JSON.stringify({ name, ...place, ...options, ...(isGateway && { gateway: '127.0.0.1:0' }) })]
      const program = await startProgram(new URL('../fixtures/participant-program.ts', import.meta.url), { args })
      programs.unshift(program)
      await program.waitForLine('ready', 40_000)
      let asked = 0
      return {
        perform: async (command, args) => {
          program.type(JSON.stringify([++asked, command, args]))
          const start = `answer ${asked} `
          const answer = (await program.waitForLine(start, 40_000)).slice(start.length)
          const { value, error } = JSON.parse(answer) as { value?: unknown; error?: string }
          if (error !== undefined) throw new Error(`${name} failed to ${command}: ${error}`)
          return value
        },
        end: async (how) => {
          if (how === 'leave') program.endInput()
          else program.kill(how === 'kill' ? 'SIGKILL' : 'SIGTERM')
          await program.waitForExit(40_000)
        },
        cut: () => {
          program.kill('SIGSTOP')
          return () => program.kill('SIGCONT')
        },
      }
    },
    tick: () => delay(50),
    [Symbol.asyncDispose]: async () => {
      for (const program of programs) {
        program.kill('SIGCONT')
        program.kill('SIGTERM')
        await program.waitForExit(40_000)
      }
    },
  }
}
