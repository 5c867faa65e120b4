import { rmSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { ManyPrograms, writeIdleProgram } from '../support/many-programs.ts'
import { QUIET } from '../support/quiet.ts'

const PROGRAMS = 64

expectNothingLeft()

test(
  `${PROGRAMS} programs on one machine start, fall idle and answer commands`,
  { timeout: 2 * INSTALL_MS },
  async () => {
    const project = await newProject()
    onTestFinished(() => rmSync(project, { recursive: true, force: true }))
    writeIdleProgram(project)
    await using programs = new ManyPrograms(project)
    await programs.start(PROGRAMS)

    // A reading covers a whole sync interval, so that a quiet moment does not pass for idleness.
    let [cpuMs, at] = [await programs.cpuMs(), performance.now()]
    const isIdle = async (): Promise<boolean> => {
      if (performance.now() - at < 10_000) return false
      const before = { cpuMs, at }
      ;[cpuMs, at] = [await programs.cpuMs(), performance.now()]
      return cpuMs - before.cpuMs < 1.5 * (at - before.at)
    }
    await eventually('the programs leave a part of two cores free', isIdle, 90_000)

    for (const command of ['members', 'tree']) {
      const args = ['node_modules/greenroom/dist/cli/index.js', command, '--mesh', 'many']
      const lines = (await execute(process.execPath, args, project, { env: programs.env })).split('\n')
      expect(lines.filter((line) => /^[* ]*root /.test(line))).toHaveLength(PROGRAMS)
    }
    expect(programs.stderr).toEqual(QUIET)
  },
)
