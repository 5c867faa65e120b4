import { spawnSync } from 'node:child_process'
import type { Measure, RowPlan, Target } from '../runner/measure.ts'

export const DEPLOY_MEASURE: Measure = {
  id: 'deploy',
  pairs: ['deploy'],
  whyNot: () => (spawnSync('wrk', ['--version']).error === undefined ? undefined : 'it needs wrk'),
  command: (windowMs) => ({ type: 'deploy', windowMs, logsRequests: false }),
  rows: [
    row('rate', 'deployed HTTP server', 'req/s', 'rate'),
    row('rate-plain', '  node server.js', 'req/s', 'plainRate'),
    row('rate-over', '  over that', '×', 'over', { of: 'value', atLeast: 0.97 }),
    row('memory', 'memory of that server and its watcher', 'MB', 'mb'),
    row('memory-plain', '  node server.js', 'MB', 'plainMb'),
    row('memory-more', '  more than that', 'MB', 'moreMb', { of: 'value', atMost: 15 }),
    row('memory-root', "  the host's root, which deployments share", 'MB', 'rootMb'),
  ],
}

export const DEPLOY_LOGGING_MEASURE: Measure = {
  ...DEPLOY_MEASURE,
  id: 'deploy-logging',
  command: (windowMs) => ({ type: 'deploy', windowMs, logsRequests: true }),
  rows: [
    row('logging', 'deployed server that logs each request', 'req/s', 'rate'),
    row('logging-plain', '  node server.js', 'req/s', 'plainRate'),
    row('logging-over', '  over that', '×', 'over', { of: 'value', atLeast: 0.95 }),
  ],
}

function row(id: string, name: string, unit: string, metric: string, ...targets: Target[]): RowPlan {
  return { id: `deploy-${id}`, name, unit, metric, ours: 'deploy', base: 'none', targets }
}
