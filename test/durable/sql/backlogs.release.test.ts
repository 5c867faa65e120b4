import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { startProgram } from '../../support/program.ts'
import { releasedFixture } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declare, range } from '../workflow/support.ts'
import { connect, serveApplication, usePostgres } from './support.ts'

const REPLICA = new URL('fixtures/echo-replica.ts', import.meta.url)
const BACKLOG = 20_000
const postgres = usePostgres()
useRuntimeDir()

const startMany = (workflow: string, count: number) =>
  `select greenroom.start('${workflow}', n::text, jsonb_build_array(n)) from generate_series(1, ${count}) n`

test(
  'a large statement drains beside an open transaction, delays no other workflow, and an unknown one is named',
  { timeout: deadline(300_000) },
  async () => {
    const ran: number[] = []
    const job = declare('job', (flow, number: number) => flow.step('note', () => void ran.push(number)))
    const other = declare('other', (flow) => flow.step('note', () => void ran.push(0)))
    const { client, url, log } = await serveApplication(postgres(), [job, other], { count: 2 })
    const slow = await connect(url)
    await slow.query("begin; select greenroom.start('job', 'slow', '[-1]')")
    await client.query([startMany('absent', 1), startMany('job', BACKLOG), startMany('other', 1)].join(';'))
    await eventually('all have run', () => ran.length > BACKLOG, 200_000)
    await eventually('the unknown one is named', () => log.join().includes('"absent"'), 60_000)
    await slow.query('commit')
    await eventually('the slow one has run', () => ran.includes(-1))
    expect([ran.length, new Set(ran).size]).toEqual([BACKLOG + 2, BACKLOG + 2])
    expect(ran.indexOf(0)).toBeLessThan(BACKLOG / 2)
  },
)

test(
  'a replica of 0.5.0 works on the migrated store, and a new one takes the requests of its keys',
  async () => {
    const url = await postgres().newDatabase()
    await using old = await startProgram(await releasedFixture(REPLICA, '0.5.0'), {
      args: [url, 'old'],
      fromModules: true,
    })
    await old.waitForLine('ready', 60_000)
    await using current = await startProgram(REPLICA, { args: [url, 'new'] })
    await current.waitForLine('ready', 60_000)
    await postgres().sql(startMany('echo', 50), url)
    const ran = () => [...old.stdout, ...current.stdout].filter((line) => /^ran [1-9]/.test(line))
    await eventually('all have run', () => ran().length >= 50)
    expect(ran().toSorted()).toEqual(
      range(50)
        .map((at) => `ran ${at + 1}`)
        .toSorted(),
    )
  },
  INSTALL_MS,
)
