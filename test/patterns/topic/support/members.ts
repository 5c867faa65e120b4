import { type RunOptions } from '../../../../index.ts'
import { type ProgramOptions, startProgram } from '../../../support/program.ts'
import { type Tally } from '../fixtures/news.ts'

const MEMBER = new URL('../fixtures/member.ts', import.meta.url)

export const complete = (received: number): Tally => ({ received, missed: 0, misplaced: 0 })

export async function startMember(options: RunOptions, where: ProgramOptions = {}, file: string | URL = MEMBER) {
  const args = [JSON.stringify({ mesh: 'news', ...options })]
  const program = await startProgram(file, { ...where, args })
  const after = async (start: string): Promise<unknown> =>
    JSON.parse((await program.waitForLine(start, 60_000)).slice(start.length))
  let asked = 0
  return {
    program,
    addresses: (await after('ready ')) as string[],
    ask: async (...call: unknown[]) => {
      program.type(JSON.stringify(call))
      return await after(`answer ${++asked} `)
    },
    accusations: () => program.stdout.filter((line) => /"type":"(suspected|accused|down)"/.test(line)),
    [Symbol.asyncDispose]: async () => {
      program.endInput()
      await program.waitForExit()
    },
  }
}
