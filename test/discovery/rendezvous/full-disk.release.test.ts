import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { expectMembers, secretOf, STOLEN } from '../../cli/support/reboot.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { Machine } from '../../support/machine.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { canMount, mountSmallDisk, type SmallDisk } from './support/small-disk.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const UP = ['up', '--name', 'a', '--listen', '/ip4/127.0.0.1/tcp/0', '--profile', 'loopback']
const SHORTAGES = ['bytes', 'inodes'] as const

const smallDisk = (folder: 'state' | 'run'): Promise<SmallDisk> => mountSmallDisk(join(runtime.path, 'a', folder))
const machineWith = ({ command }: SmallDisk, env = {}): Machine =>
  new Machine(join(runtime.path, 'a'), { command, env })

const temporaryFilesOn = ({ path }: SmallDisk): string[] =>
  readdirSync(path, { recursive: true, encoding: 'utf8' }).filter((name) => /\/\.\d+-\d*-[\da-f]+$/.test(name))

describe.runIf(canMount)('a full disk (needs root)', () => {
  test.each(SHORTAGES)('without %s leaves saved files as they are, and changes are saved later', async (what) => {
    await using disk = await smallDisk('state')
    const a = machineWith(disk)
    const first = await a.up('a')
    await first.stop()
    const secret = secretOf(a)
    const saved = (): string[] =>
      ['studio.json', 'studio.ledger.json'].map((name) => readFileSync(join(disk.path, 'greenroom', name), 'utf8'))
    const before = saved()
    disk.fill(what)

    const peer = await a.up('a')
    expect(peer).toMatchObject({ id: first.id, founded: false })
    await a.run('rotate')
    await a.run('ban', STOLEN)
    await peer.program.waitForLine(`free some space on the disk of ${a.state}`)
    await peer.stop()
    expect(saved()).toEqual(before)
    expect(temporaryFilesOn(disk)).toEqual([])

    disk.free()
    await (await a.up('a')).stop()
    a.clearRuntime()
    const last = await a.up('a')
    expect(secretOf(a)).not.toBe(secret)
    expect(await a.run('ban', '--json')).toContain(STOLEN)
    await last.stop()
  })

  test.each(SHORTAGES)('without %s keeps a new mesh in the runtime directory, and names the path', async (what) => {
    await using disk = await smallDisk('state')
    const a = machineWith(disk)
    disk.fill(what)
    const peer = await a.up('a')
    await peer.program.waitForLine(`${a.state} is not writable, or its disk is full`)
    await peer.stop()
  })

  test('still counts the uses of an invitation', async () => {
    await using disk = await smallDisk('state')
    const a = machineWith(disk)
    const peer = await a.up('a')
    const invitation = await a.invite(peer, '--uses', '1')
    disk.fill('inodes')
    await new Machine(join(runtime.path, 'b')).run('join', invitation)
    expect(await new Machine(join(runtime.path, 'c')).fail('join', invitation)).toContain('it was used already')
    await peer.stop()
  })

  test('moves the history to the runtime directory', async () => {
    await using disk = await smallDisk('state')
    const a = machineWith(disk)
    await (await a.up('a')).stop()
    disk.fill('bytes')
    const peer = await a.up('a')
    await peer.stop()
    expect(await a.run('history')).toContain('stopped')
    expect(readdirSync(a.runtime)).toContain('history')
  })

  test('under the runtime directory fails a start, and names the path', async () => {
    await using disk = await smallDisk('run')
    const a = machineWith(disk)
    await (await a.up('a')).stop()
    disk.fill('bytes')
    expect(await a.fail(...UP)).toMatch(new RegExp(`${a.runtime}/\\S+ cannot be written .*free some space`))
    expect(temporaryFilesOn(disk)).toEqual([])
  })

  test('delays a new electorate only until there is room again', async () => {
    const env = { GREENROOM_QUORUM: 'a,b' }
    await using disk = await smallDisk('state')
    const [a, b] = [machineWith(disk, env), new Machine(join(runtime.path, 'b'), { env })]
    const first = await a.up('a')
    await b.run('join', await a.invite(first))
    disk.fill('bytes')
    const second = await b.up('b')
    await first.program.waitForLine('which fails, so it may not vote')
    await expectMembers(b, 'a', 'b')
    disk.free()
    await eventually('an arbiter is elected', () => a.run('arbiter'), 20_000)
    for (const peer of [first, second]) await peer.stop()
  })

  test('keeps a declared elector from voting, until there is room again', async () => {
    const env = { GREENROOM_QUORUM: 'a,b' }
    await using disk = await smallDisk('state')
    const a = machineWith(disk, env)
    const b = new Machine(join(runtime.path, 'b'), { env })
    const first = await a.up('a')
    await b.run('join', await a.invite(first))
    const arbiter = async (): Promise<unknown> => {
      const command = await a.start('arbiter', '--json')
      await command.waitForExit(30_000)
      return (JSON.parse(command.stdout.join('\n')) as { arbiter: unknown }).arbiter
    }
    const before = await b.up('b')
    await eventually('an arbiter is elected', async () => (await arbiter()) !== null, 20_000)
    disk.fill('bytes')
    await before.stop()
    await eventually('nobody is arbiter', async () => (await arbiter()) === null, 20_000)
    // A lock of the history may have held a page at the first filling, and one page is enough for a vote.
    disk.fill('bytes')
    const second = await b.up('b', before)
    await expectMembers(b, 'a', 'b')
    await first.program.waitForLine(/which fails, so it may not vote: .*votes\/\w+\.json cannot be written/)
    expect(await arbiter()).toBeNull()

    disk.free()
    await eventually('an arbiter is elected', async () => (await arbiter()) !== null, 20_000)
    await first.stop()
    disk.fill('bytes')
    expect(await a.fail(...UP)).toMatch(/the votes of elector 'a' cannot be kept in .* a disk with free space/)
    await second.stop()
  })
})
