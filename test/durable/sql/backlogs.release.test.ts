import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declare } from '../workflow/support.ts'
import { connect, serveApplication, usePostgres } from './support.ts'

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
