import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { intercept, openPool, type Pool, waitForActor } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { count, echo, hold, seen, tasks } from './fixtures/tasks.ts'

expectNothingLeft()

const requests = new AsyncLocalStorage<string>()

async function submitAndInterrupt(plain: Pool): Promise<void> {
  const pool = plain.with({ retry: 'idempotent' })
  const results = [
    requests.run('retried', () => pool.run(hold, 0)),
    requests.exit(() => pool.run(echo, 1)),
    requests.run('stream', () => Array.fromAsync(plain.run(count, 2))),
    Array.fromAsync(requests.run('map', () => pool.map(echo, [3, 4, 5]))),
  ]
  await eventually('the first task runs', () => seen.started.length === 1)
  await (await waitForActor('pool')).cancelActor()
  seen.released.add(0)
  await Promise.all(results)
}

test.each([{}, { on: 'far' }])("each attempt of a task is sent in its submitter's context, with %o", async (where) => {
  Object.assign(seen, { started: [], released: new Set() })
  await using mesh = await openTestMesh()
  await mesh.startActor('far', { allowSpawn: true })
  const sent: unknown[] = []
  await mesh.act(async () => {
    using _ = intercept({
      send: (_call, next) => {
        sent.push(requests.getStore())
        return next()
      },
    })
    const options = { modules: [tasks], size: 1, maxTasks: 4, ...where }
    await requests.run('opener', () => openPool(options, submitAndInterrupt))
  })
  expect(sent).toEqual(['retried', 'retried', undefined, 'stream', 'map', 'map', 'map'])
})
