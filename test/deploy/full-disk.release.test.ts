// One of two hosts has all its directories on a disk that fills up.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import { canMount, mountSmallDisk } from '../discovery/rendezvous/support/small-disk.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command, rows } from './support.ts'

const studio = useStudio()

test.skipIf(!canMount)(
  'a full disk blocks neither a restart, nor the others’ rollback and fix, nor an undeploy',
  async () => {
    await using disk = await mountSmallDisk(join(studio.folder, 'alpha'), { mib: 24, inodes: 5_000 })
    for (const name of ['run', 'tmp']) mkdirSync(join(disk.path, name), { mode: 0o700 })
    await using _alpha = await new Host(studio, 'alpha', [], {
      command: disk.command,
      env: { HOST: '127.0.0.1' },
    }).start()
    await using _beta = await new Host(studio, 'beta', [], { env: { HOST: '127.0.0.2' } }).start()
    const site = new Site(studio.folder, await freePort())
    const write = (edition: string): string => {
      site.writeMember(edition)
      site.put('large.txt', edition.repeat(100_000))
      return site.write(edition, { listen: 'server.listen(process.env.PORT, process.env.HOST)' })
    }
    const onBeta = async (): Promise<string> =>
      await (await fetch(`http://127.0.0.2:${site.port}`, { headers: { connection: 'close' } })).text()
    await command(0, 'deploy', write('one'), '--on', 'alpha', 'beta', '--port', String(site.port))
    await command(0, 'deploy', write('two'))

    disk.fill('bytes')
    const { findings } = JSON.parse((await command(1, 'doctor', '--json')).stdout) as DoctorReport
    const full = findings.filter(({ check, severity }) => check === 'disk' && severity === 'problem')
    expect(full.map(({ what }) => what)).toEqual([expect.stringContaining('alpha')])

    const pid = await site.get('/pid')
    process.kill(Number(pid), 'SIGKILL')
    await pollSlowly('the instance is back', async () => (await site.get('/pid')) !== pid, 60_000)

    for (const [args, edition] of [
      [['site', '--rollback'], 'one'],
      [[write('three')], 'three'],
    ] as const) {
      disk.fill('bytes')
      const { stderr } = await command(1, 'deploy', ...args, '--json')
      expect(JSON.parse(stderr.split('\n').at(-1)!)).toMatchObject({ error: { code: 'DEPLOY_INCOMPLETE' } })
      expect([await site.get(), await onBeta()]).toEqual(['two', edition])
    }

    disk.free()
    await pollSlowly('it has caught up', async () => (await site.get()) === 'three', 120_000)
    disk.fill('bytes')
    await command(0, 'undeploy', 'site')
    expect(await rows()).toEqual([])
  },
)
