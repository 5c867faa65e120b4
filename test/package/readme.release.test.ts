// Types the commands of the README's cluster and demo on four machines, with the installed package.
import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { Reader, readPage, Script, STEP_MS } from './support/reader.ts'
import { createProject } from './support/tutorial.ts'

const HOSTS = ['alpha', 'beta', 'gamma']
const whyNot = whyNoNetwork()

describe.skipIf(whyNot !== undefined)(`the README${whyNot ? `: ${whyNot}` : ''}`, () => {
  expectNothingLeft(10_000)

  test('forms a cluster that plays the demo and outlives its first host', { timeout: 2 * INSTALL_MS }, async () => {
    using reader = new Reader(['laptop', ...HOSTS], await createProject(), await createProject())
    const script = new Script(readPage('README.md').split('## Three uses')[1]!)
    await reader.type(script.next('greenroom up'))
    const invitation = await reader.type(script.next('greenroom invite'))
    reader.variables['INVITATION'] = invitation.trim()
    await reader.type(script.next('--join'))
    await reader.type(script.next('--join'))
    const members = script.next('greenroom members')
    const listed = await reader.type(members)
    for (const host of HOSTS) expect(listed).toContain(`/${reader.host(host).address}/`)

    await reader.type(script.next('greenroom join'))
    const demo = reader.start(script.next('greenroom demo'))
    const takingPart = (): string[] => demo.lines.filter((line) => line.endsWith('takes part'))
    await eventually('all hosts take part in the demo', () => takingPart().length === HOSTS.length, STEP_MS)
    expect(await demo.interrupt()).toBe(130)

    await reader.kill('alpha')
    // A star marks the arbiter. The machines share a host name, so only their addresses tell them apart.
    const survivors = `${reader.host('beta').address}|${reader.host('gamma').address}`
    await reader.repeatUntil(members, new RegExp(`^\\* .*/(${survivors})/`))
    expect(script.left).toEqual([])
  })
})
