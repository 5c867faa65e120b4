import { describe, expect, onTestFinished, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../support/program.ts'
import { makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const MAPPED = '/ip4/52.0.0.7/tcp/40404'

async function startNode(plan: { options?: object; router?: object } = {}): Promise<Program> {
  const network = makeNetwork(1)
  onTestFinished(() => network[Symbol.dispose]())
  const { command, address } = network.hosts[0]!
  const args = [JSON.stringify({ ...plan, ip: address })]
  return await startProgram(new URL('fixtures/port-mapping-program.ts', import.meta.url), {
    command,
    args,
    fromModules: true,
  })
}

describe.skipIf(reason !== undefined)(`port mapping${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('finds the router, announces its address, and releases the port at the end', async () => {
    await using node = await startNode({ options: { portMapping: true } })
    await node.waitForLine(MAPPED, 20_000)
    const request = await node.waitForLine('AddAnyPortMapping')
    expect(request).toContain('<NewPortMappingDescription>greenroom</NewPortMappingDescription>')
    expect(request).not.toContain('12D3Koo')
    node.endInput()
    await node.waitForLine('DeletePortMapping')
    expect((await node.waitForExit()).code).toBe(0)
  })

  test('stops cleanly during a search', async () => {
    await using node = await startNode({ options: { portMapping: true }, router: { down: true } })
    node.endInput()
    expect((await node.waitForExit()).code).toBe(0)
  })

  test('announces a changed public address in place of the old one', async () => {
    await using node = await startNode()
    await node.waitForLine(MAPPED)
    node.type('{ "ip": "52.0.0.8" }')
    expect(await node.waitForLine('/ip4/52.0.0.8/tcp/40404')).not.toContain(MAPPED)
  })

  test('retries a failed renewal within a minute, and follows the port that it gets', async () => {
    await using node = await startNode()
    await node.waitForLine(MAPPED)
    node.type('{ "refuses": true }')
    const refusals = (): number[] =>
      node.stdout.flatMap((line) => /^refused at (\d+)/.exec(line)?.[1] ?? []).map(Number)
    await eventually('two renewals are refused', () => refusals().length > 1, 40_000)
    expect(refusals()[1]! - refusals()[0]!).toBeLessThan(60_000)
    await node.waitForLine('no router has renewed the port mapping')
    node.type('{ "refuses": false, "port": 40405 }')
    expect(await node.waitForLine('/ip4/52.0.0.7/tcp/40405')).not.toContain(MAPPED)
  })

  test('requests the announced port, and warns when the router opens another', async () => {
    await using node = await startNode({ options: { announce: ['/dns4/studio.example/tcp/4400'] } })
    expect(await node.waitForLine('AddAnyPortMapping')).toContain('<NewExternalPort>4400<')
    await node.waitForLine("the router opened port 40404, but 'announce' names port 4400")
    expect(await node.waitForLine(/^addresses/)).not.toContain(MAPPED)
  })

  test.each([{ down: true }, { ip: '100.64.0.9' }])(
    'warns and keeps trying while the router has %j',
    async (router) => {
      await using node = await startNode({ router })
      await node.waitForLine('no router has opened a port')
      expect(node.stdout.join()).not.toContain('AddAnyPortMapping')
      node.type('{ "down": false, "ip": "52.0.0.7" }')
      await node.waitForLine(MAPPED)
    },
  )
})
