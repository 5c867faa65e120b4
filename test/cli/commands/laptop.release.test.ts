import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { Machine } from '../../support/machine.ts'
import { startProgram } from '../../support/program.ts'

const PLACE = fileURLToPath(new URL('../fixtures/place-on.ts', import.meta.url))
const directory = mkdtempSync(join(tmpdir(), 'greenroom-laptop-'))
afterAll(() => rmSync(directory, { recursive: true }))
const newMachine = (): Machine => new Machine(mkdtempSync(join(directory, 'm')))

describe('a machine that has only joined', () => {
  expectNothingLeft()

  test('is told what its host lacks, or that nobody answers and where it tried', async () => {
    const [server, laptop] = [newMachine(), newMachine()]
    const alpha = await server.up('alpha')
    await laptop.run('join', await server.invite(alpha))
    expect(await laptop.fail('run', PLACE, 'alpha')).toMatch(/alpha \(\w+\) is up, but is no hosting root/)
    expect(await laptop.fail('run', '--ship', PLACE, 'alpha')).toMatch(
      /alpha \(\w+\) is up, but accepts no shipped code/,
    )
    await alpha.stop()

    expect(await laptop.fail('run', '--ship', PLACE, 'alpha')).toMatch(
      /named 'alpha': no other member of mesh 'studio' has answered.*greenroom doctor --mesh studio/,
    )
    const failure = await laptop.fail('members')
    expect(failure).toContain(`no root answers at ${alpha.addresses[0]!.split('/p2p/')[0]}\n`)
    expect(failure).not.toContain('greenroom join')
  })

  test('reaches the mesh through another root while its inviter is down', async () => {
    const [first, second, laptop] = [newMachine(), newMachine(), newMachine()]
    const alpha = await first.up('alpha')
    await second.run('join', await first.invite(alpha))
    const beta = await second.up('beta')
    await eventually('alpha knows beta', async () => (await first.members()).includes('beta'))
    await laptop.run('join', await first.invite(alpha))
    await alpha.stop()
    expect(await laptop.members()).toContain('beta')
    await beta.stop()
  })

  test('is told its meshes when it forgets to name one', async () => {
    const [server, laptop] = [newMachine(), newMachine()]
    const alpha = await server.up('alpha')
    await laptop.run('join', await server.invite(alpha))
    const forgetful = laptop.with({ env: { GREENROOM_MESH: undefined, XDG_CONFIG_HOME: laptop.home } })
    expect(await forgetful.fail('members')).toContain("this machine knows 'studio'")
    expect(await forgetful.fail('run', PLACE, 'alpha')).toContain("no other member of mesh 'default'")
    // That run has founded the mesh.
    const doctor = await forgetful.start('doctor')
    await doctor.waitForLine("this machine knows 'studio'", 30_000)
    await doctor.waitForExit()
    await alpha.stop()

    await using program = await startProgram(PLACE, { args: ['alpha'], env: { GREENROOM_MESH: undefined } })
    await program.waitForLine(/alone in a private mesh.*--mesh/, 30_000)
    await program.waitForExit()
  })
})
