import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { isAlive } from '../support/process-watcher.ts'
import { knock } from './support/knock.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()

/** This process's namespaces. */
function namespaces(pid = process.pid): string[] {
  const { stdout } = spawnSync('ip', ['netns', 'list'], { encoding: 'utf8' })
  return stdout.split('\n').filter((line) => line.startsWith(`greenroom-${pid}-`))
}

/** `ip netns exec` enters the namespace some time after its start, and then becomes the program. */
async function untilAsleepInHost(pid: number): Promise<void> {
  await eventually('it runs in the host', () => readFileSync(`/proc/${pid}/comm`, 'utf8') === 'sleep\n')
}

describe.skipIf(reason !== undefined)(`the test network${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft()

  test('lets every host reach every other, and nothing else', () => {
    using network = makeNetwork(3)
    for (const from of network.hosts)
      for (const to of network.hosts) expect(knock(from, to.address)).toBe('ECONNREFUSED')
    expect(knock(network.hosts[0]!, '192.0.2.1')).toBe('ENETUNREACH')
  })

  test('drops packets only on the links and in the directions that are cut', () => {
    using network = makeNetwork(3)
    const [a, b, c] = network.hosts as [Host, Host, Host]
    network.cut(a, b)
    // a refusal has to come back as well
    expect([knock(a, b.address), knock(b, a.address), knock(a, c.address)]).toEqual([
      'silence',
      'silence',
      'ECONNREFUSED',
    ])
    network.heal()
    network.split([a], [b, c])
    expect([knock(a, b.address), knock(c, a.address), knock(b, c.address)]).toEqual([
      'silence',
      'silence',
      'ECONNREFUSED',
    ])
    network.heal()
    expect([knock(a, b.address), knock(c, a.address)]).toEqual(['ECONNREFUSED', 'ECONNREFUSED'])
  })

  test('can take a link down and bring it back', () => {
    using network = makeNetwork(2)
    const [a, b] = network.hosts as [Host, Host]
    network.plug(b, 'down')
    expect(knock(a, b.address)).toBe('ENETUNREACH')
    expect(knock(b, a.address)).toBe('silence')
    network.heal()
    expect(knock(a, b.address)).toBe('ECONNREFUSED')
  })

  test('counts a host’s sent bytes and dials', () => {
    using network = makeNetwork(2)
    const [a, b] = network.hosts as [Host, Host]
    const before = a.traffic()
    knock(a, b.address)
    const after = a.traffic()
    expect(after.dials - before.dials).toBe(1)
    expect(after.sentBytes).toBeGreaterThan(before.sentBytes)
    expect(after.connections).toBe(0)
  })

  test('removes its namespaces and processes on disposal', async () => {
    const network = makeNetwork(1)
    expect(namespaces()).toHaveLength(2)
    const [command, ...args] = [...network.hosts[0]!.command, 'sleep', '600']
    const child = spawn(command!, args, { stdio: 'ignore' })
    await once(child, 'spawn')
    await untilAsleepInHost(child.pid!)
    const exited = once(child, 'exit')
    network[Symbol.dispose]()
    expect((await exited)[1]).toBe('SIGKILL')
    expect(namespaces()).toEqual([])
  })

  test('cleans up the namespaces and processes of a killed run', async () => {
    const program = fileURLToPath(new URL('fixtures/network-owner.ts', import.meta.url))
    const run = spawn(process.execPath, [program], { stdio: ['ignore', 'pipe', 'inherit'] })
    const [said] = (await once(run.stdout, 'data')) as [Buffer]
    await untilAsleepInHost(Number(said))
    // Once the run is dead, any test file that makes a network removes these.
    expect(namespaces(run.pid)).toHaveLength(2)
    run.kill('SIGKILL')
    await once(run, 'exit')
    makeNetwork(1)[Symbol.dispose]()
    expect(namespaces(run.pid)).toEqual([])
    await eventually('its process is gone', () => !isAlive(Number(said)))
  })
})
