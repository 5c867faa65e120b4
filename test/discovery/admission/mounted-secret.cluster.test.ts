import { chmodSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { secretIdOf } from '../../../discovery/records/secret-proof.ts'
import { expectMembers, secretOf, STOLEN } from '../../cli/support/reboot.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { Machine, type Peer } from '../../support/machine.ts'
import { Mount, newSecret } from '../../support/mount.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

vi.setConfig({ testTimeout: deadline(60_000) })

const runtime = useRuntimeDir()
expectNothingLeft()

/** A machine with a mount of its own, because each node updates its mounts at another time. */
function pod(name: string, secret: string, seed?: Peer): { machine: Machine; mount: Mount } {
  const mount = new Mount(join(runtime.path, name, 'mount'), secret)
  const variables = { GREENROOM_SECRET_FILE: mount.file, GREENROOM_JOIN: seed?.addresses[0] }
  return { machine: new Machine(join(runtime.path, name), { env: variables }), mount }
}

async function untilAllHave(secret: string, ...pods: { machine: Machine }[]): Promise<void> {
  await eventually('all have the secret', () => pods.every(({ machine }) => secretOf(machine) === secret))
}

async function stopQuietly(...peers: Peer[]): Promise<void> {
  await Promise.all(peers.map(async (peer) => await peer.stop()))
  expect(peers.flatMap(({ program }) => program.stderr)).toEqual(QUIET)
}

describe('a running mesh', () => {
  test('takes a new mounted secret twice in a row, and the old one back, and stays whole', async () => {
    const [first, second, third] = [newSecret(), newSecret(), newSecret()]
    const a = pod('a', first)
    const seed = await a.machine.up('a')
    const pods = [a, pod('b', first, seed)]
    const peers = [seed, await pods[1]!.machine.up('b')]
    for (const [round, secret] of [second, third, second].entries()) {
      // The newest pod has seen no rotation itself. Its node is first, and the others are late.
      pods.at(-1)!.mount.update(secret)
      await pods.at(-1)!.machine.run('health')
      await untilAllHave(secret, ...pods)
      for (const { mount } of pods) mount.update(secret)
      pods.push(pod(`new${round}`, secret, seed))
      peers.push(await pods.at(-1)!.machine.up(`new${round}`))
      await expectMembers(a.machine, ...peers.map(({ name }) => name))
    }
    await untilAllHave(second, ...pods)
    await stopQuietly(...peers)
  })

  test('stays whole when all mounts change at once, and when one lags by two secrets', async () => {
    const [first, second, third, fourth] = [newSecret(), newSecret(), newSecret(), newSecret()]
    const a = pod('a', first)
    const seed = await a.machine.up('a')
    const [b, c] = [pod('b', first, seed), pod('c', first, seed)]
    const peers = [seed, await b.machine.up('b'), await c.machine.up('c')]
    for (const { mount } of [a, b, c]) mount.update(second)
    await untilAllHave(second, a, b, c)
    for (const secret of [third, fourth]) {
      a.mount.update(secret)
      await untilAllHave(secret, a, b, c)
    }
    const mark = (): string => readFileSync(join(c.machine.runtime, 'mounted'), 'utf8')
    const before = mark()
    c.mount.update(third)
    await eventually('the late mount was read', () => mark() !== before)
    expect(secretOf(c.machine)).toBe(fourth)
    await expectMembers(c.machine, 'a', 'b', 'c')
    await stopQuietly(...peers)
  })

  test('can be rotated by the command on a machine that has mounted the result of two rotations', async () => {
    const a = pod('a', newSecret())
    const seed = await a.machine.up('a')
    await a.machine.run('rotate')
    expect(await a.machine.run('rotate')).toContain(`${a.mount.file} lacks the mesh's secret`)
    const b = pod('b', secretOf(a.machine), seed)
    const peer = await b.machine.up('b')
    const before = secretOf(b.machine)
    expect(JSON.parse(await b.machine.run('rotate', '--json'))).toMatchObject({ epoch: 3, confirmed: ['a', 'b'] })
    expect(secretOf(b.machine)).not.toBe(before)
    await untilAllHave(secretOf(b.machine), a)
    await stopQuietly(seed, peer)
  })

  test('takes in a machine that began with an outdated mount, once all mounts have a new secret', async () => {
    const [first, next] = [newSecret(), newSecret()]
    const a = pod('a', first)
    const seed = await a.machine.up('a')
    await a.machine.run('rotate', '--overlap', '1s')
    const b = pod('b', first, seed)
    const late = await b.machine.up('b')
    await late.program.waitForLine(/WARN.*secret/, 20_000)
    for (const { mount } of [a, b]) mount.update(next)
    for (const { machine } of [a, b]) await expectMembers(machine, 'a', 'b')
    await Promise.all([seed.stop(), late.stop()])
  })

  test('is not opened to the holder of a replaced secret by a new machine that began with that secret', async () => {
    const [leaked, next] = [newSecret(), newSecret()]
    const a = pod('a', leaked)
    const seed = await a.machine.up('a')
    await a.machine.run('rotate')
    const late = pod('late', leaked, seed)
    const latePeer = await late.machine.up('late')
    await latePeer.program.waitForLine('joined too late', 20_000)
    const intruder = pod('intruder', leaked, latePeer)
    const intruderPeer = await intruder.machine.up('intruder')
    for (const { mount } of [a, late]) mount.update(next)
    await untilAllHave(next, a, late)
    const { confirmed } = JSON.parse(await late.machine.run('rotate', '--json')) as { confirmed: string[] }
    expect(confirmed).toEqual(['a', 'late'])
    expect(secretOf(intruder.machine)).toBe(leaked)
    await Promise.all([seed, latePeer, intruderPeer].map(async (peer) => await peer.stop()))
  })

  // Security: Return when a mounted secret is rolled back
  test('fails a ban, also from a machine without a mount, and does not go back to the secret that has leaked', async () => {
    const [leaked, next] = [newSecret(), newSecret()]
    const a = pod('a', leaked)
    const seed = await a.machine.up('a')
    const laptop = new Machine(join(runtime.path, 'laptop'))
    await laptop.run('join', await a.machine.invite(seed))
    expect(await laptop.fail('ban', STOLEN)).toContain('GREENROOM_SECRET_FILE')
    expect(await a.machine.run('ban')).toContain(STOLEN)
    expect(secretOf(a.machine)).not.toBe(leaked)
    a.mount.update(next)
    await untilAllHave(next, a)
    const mark = (): string => readFileSync(join(a.machine.runtime, 'mounted'), 'utf8')
    await eventually('the mount is noted', () => mark().includes(secretIdOf(Buffer.from(next, 'hex'))))
    a.mount.update(leaked)
    await eventually('the rollback is noted', () => mark().includes(secretIdOf(Buffer.from(leaked, 'hex'))))
    expect(secretOf(a.machine)).toBe(next)
    await seed.stop()
  })

  test('follows a rollback that only a pod which has ended could see, and takes in the new pod', async () => {
    const [first, second] = [newSecret(), newSecret()]
    const a = pod('a', first)
    const seed = await a.machine.up('a')
    const early = pod('early', first, seed)
    const earlyPeer = await early.machine.up('early')
    early.mount.update(second)
    await untilAllHave(second, a)
    const late = pod('late', first, seed)
    const latePeer = await late.machine.up('late')
    await latePeer.program.waitForLine('joined too late', 20_000)
    await earlyPeer.stop()
    await seed.program.waitForLine('the mesh returns', 40_000)
    await untilAllHave(first, a, late)
    expect(JSON.parse(await a.machine.run('rotate', '--json'))).toMatchObject({ confirmed: ['a', 'late'] })
    await Promise.all([seed.stop(), latePeer.stop()])
  })

  test('keeps its secret while the mount holds something else, and says so once', async () => {
    const [first, next] = [newSecret(), newSecret()]
    const a = pod('a', first)
    const peer = await a.machine.up('a')
    a.mount.update('hunter2\n')
    await peer.program.waitForLine('the mesh keeps its secret')
    expect(secretOf(a.machine)).toBe(first)
    a.mount.update(next)
    await untilAllHave(next, a)
    await peer.stop()
    expect(peer.program.stderr.filter((line) => line.includes('keeps its secret'))).toHaveLength(1)
  })
})

describe('a stopped machine', () => {
  test('takes a changed mount with a warning, keeps its identity and bans, and leaves its former mesh alone', async () => {
    const [first, other] = [newSecret(), newSecret()]
    const a = pod('a', first)
    const seed = await a.machine.up('a')
    const b = pod('b', first, seed)
    const before = await b.machine.up('b')
    await b.machine.fail('ban', STOLEN)
    const rotated = secretOf(b.machine)
    await untilAllHave(rotated, a)
    await before.stop()
    b.mount.update(other)
    const after = await b.machine.up('b', before)
    await after.program.waitForLine(`${b.mount.file} has changed`)
    await after.program.waitForLine(/accepts none of this actor's secrets.*put one new random secret into/, 20_000)
    expect(after.id).toBe(before.id)
    expect([secretOf(a.machine), secretOf(b.machine)]).toEqual([rotated, other])
    expect(readFileSync(join(b.machine.state, 'studio.ledger.json'), 'utf8')).not.toContain('"bans":[]')
    await Promise.all([seed.stop(), after.stop()])
  })

  test('keeps a rotated secret while its mount is unchanged, however many rotations that has missed', async () => {
    const a = pod('a', newSecret())
    const peer = await a.machine.up('a')
    const mounted = newSecret()
    a.mount.update(mounted)
    await untilAllHave(mounted, a)
    for (let rotations = 0; rotations < 5; rotations++) await a.machine.run('rotate')
    await peer.stop()
    const rotated = secretOf(a.machine)
    a.machine.clearRuntime()
    await stopQuietly(await a.machine.up('a'))
    expect(secretOf(a.machine)).toBe(rotated)
  })

  test('takes a changed mount without a state directory too', async () => {
    const next = newSecret()
    const a = pod('a', newSecret())
    mkdirSync(a.machine.state, { recursive: true })
    chmodSync(a.machine.state, 0o777)
    const first = await a.machine.up('a')
    await first.program.waitForLine('may not survive a reboot')
    await first.stop()
    a.mount.update(next)
    await (await a.machine.up('a')).stop()
    expect(secretOf(a.machine)).toBe(next)
  })

  test('refuses another secret from another file', async () => {
    const first = newSecret()
    const a = pod('a', first)
    await (await a.machine.up('a')).stop()
    const { file } = new Mount(join(runtime.path, 'other'), newSecret())
    expect(await a.machine.with({ env: { GREENROOM_SECRET_FILE: file } }).fail('up')).toContain('with another secret')
    expect(secretOf(a.machine)).toBe(first)
  })
})
