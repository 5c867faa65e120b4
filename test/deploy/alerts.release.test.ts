import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { METRICS } from '../../telemetry/metrics.ts'
import { readProjectFile } from '../docs/sources.ts'
import { checkout, execute } from '../support/installed.ts'
import { hasTools } from '../support/tool.ts'

const FILE = 'examples/deploy/alerts.yml'
const alerts = readProjectFile(FILE)

/** Each series with its value when all is well, and when all is wrong. */
const SERIES = [
  ['up{job="greenroom"}', '1x60', '0x60'],
  ['greenroom_deployment_instances{actor="alpha",deployment="shop",state="running"}', '1x60', '0x60'],
  ['greenroom_deployment_instances{actor="alpha",deployment="shop",state="unhealthy"}', '0x60', '1x60'],
  ['greenroom_deployment_reverts_total{actor="alpha",deployment="shop"}', '1x60', '0x50 1x10'],
  ['greenroom_deployment_release{actor="alpha",deployment="shop",version="a"}', '7x60', '7x60'],
  ['greenroom_deployment_release{actor="beta",deployment="shop",version="b"}', '7x60', '6x60'],
  ['greenroom_restarts_total{actor="alpha"}', '1x60', '0+1x60'],
  ['greenroom_host_disk{actor="alpha",kind="free"}', '50x60', '5x60'],
  ['greenroom_host_disk{actor="alpha",kind="total"}', '100x60', '100x60'],
  ['greenroom_host_package_replaced{actor="alpha"}', '0x60', '1x60'],
  ['greenroom_entity_store_problems{kind="cart"}', '0x60', '1x60'],
  ['greenroom_entity_timers_parked{kind="cart"}', '0x60', '1x60'],
  ['greenroom_entity_timers_delay{kind="cart"}', '1x60', '90x60'],
  ['greenroom_workflow_queue_age{kind="encode"}', '30x60', '0+60x60'],
  ['greenroom_workflow_runs_stuck{kind="encode"}', '0x60', '1x60'],
] as const

test('the alerts name metrics that exist', () => {
  const known = METRICS.map(({ name, kind }) => `${name.replaceAll('.', '_')}${kind === 'counter' ? '_total' : ''}`)
  expect(alerts.match(/greenroom_\w+/g)!.filter((name) => !known.includes(name))).toEqual([])
})

test.skipIf(!hasTools('promtool'))(
  'promtool takes the alerts: none fires while all is well, and each can',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'greenroom-alerts-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const situation = (column: 1 | 2, firing: number): object => ({
      interval: '1m',
      input_series: SERIES.map((row) => ({ series: row[0], values: row[column] })),
      promql_expr_test: [
        {
          expr: 'count(count by (alertname) (ALERTS{alertstate="firing"})) or vector(0)',
          eval_time: '60m',
          exp_samples: [{ labels: '{}', value: firing }],
        },
      ],
    })
    const tests = [situation(1, 0), situation(2, alerts.match(/- alert:/g)!.length)]
    writeFileSync(join(folder, 'test.json'), JSON.stringify({ rule_files: [join(checkout, FILE)], tests }))
    expect(await execute('promtool', ['check', 'rules', FILE], checkout)).toContain('SUCCESS')
    expect(await execute('promtool', ['test', 'rules', 'test.json'], folder)).toContain('SUCCESS')
  },
)
