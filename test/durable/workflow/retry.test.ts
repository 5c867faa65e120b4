import { expect, test } from 'vitest'
import { type Flow, waitForActor, type WorkflowRun } from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { refusalOf, startAndFail, world } from './retry-support.ts'
import { DAY, declare, range, serve, until } from './support.ts'

/** Starts a run of this code, and plays the rest once it has failed. */
async function afterFailure(code: (flow: Flow) => Promise<unknown>, play: (run: WorkflowRun) => Promise<void>) {
  const job = declare('job', code)
  const { act } = await serve([job], { replay: true })
  await act(async () => {
    await startAndFail(job.get('1'))
    await play(job.get('1'))
  })
}

/** Like p-limit, it goes on with its queue after a failure. */
function limiter(free: number) {
  const queue: (() => void)[] = []
  return async <T>(task: () => Promise<T>) => {
    if (free-- <= 0) await new Promise<void>((resolve) => queue.push(resolve))
    try {
      return await task()
    } finally {
      free++
      queue.shift()?.()
    }
  }
}

test('a failed step runs again under its key, however often it is retried, and no finished one does', async () => {
  const { step, broken, done, countKeys } = world('b')
  await afterFailure(
    async (flow) => [await step(flow, 'a'), await step(flow, 'b'), await step(flow, 'c')],
    async (run) => {
      expect(await run.retry()).toBe(true)
      await until(run, 'failed')
      broken.clear()
      await run.retry()
      expect(await run.result()).toEqual(['a', 'b', 'c'])
      expect(await run.retry()).toBe(false)
    },
  )
  expect([done, countKeys('b')]).toEqual([['a', 'b', 'c'], 1])
})

test('a bug between steps is refused until it is fixed, and earlier failures and timeouts stay as they were', async () => {
  const { step, bug, broken, done } = world('optional', 'bug')
  let timeoutMs = 1
  await afterFailure(
    async (flow) => {
      await step(flow, 'optional').catch(() => {})
      await step(flow, 'a')
      await flow.receive('reply', { timeoutMs }).catch(() => {})
      await flow.shield(() => step(flow, 'critical'))
      await step(flow, 'b')
      bug()
      await flow.receive('reply', { timeoutMs }).catch(() => {})
      bug('second')
      await step(flow, 'c')
    },
    async (run) => {
      expect(await refusalOf(run)).toContain('still throws (TypeError: bug)')
      broken.clear()
      broken.add('second')
      await run.retry()
      await until(run, 'failed')
      broken.clear()
      timeoutMs = DAY
      await run.retry()
      await until(run, 'done')
    },
  )
  expect(done).toEqual(['a', 'critical', 'b', 'c'])
})

test('a wait that has timed out begins anew', async () => {
  let timeoutMs = 1
  await afterFailure(
    (flow) => flow.receive('approval', { timeoutMs }),
    async (run) => {
      timeoutMs = DAY
      await run.retry()
      await run.signal('approval', 'yes')
      expect(await run.result()).toBe('yes')
    },
  )
})

test('unread signals stay in their order, also those from before a restart', async () => {
  const { step, broken } = world('look up')
  const job = declare('job', async (flow, round: number): Promise<unknown> => {
    const first = await flow.receive('a')
    if (round === 0) return flow.restart(1)
    await step(flow, 'look up')
    const next = async () => (await flow.receive(['a', 'b'])).value
    return [first, await next(), await next(), await next()]
  })
  const { act } = await serve([job])
  await act(async () => {
    const run = job.get('1')
    for (const [at, name] of ['a', 'a', 'b', 'a'].entries()) await run.signal(name, at)
    await startAndFail(run, 0)
    broken.clear()
    await run.retry()
    await run.signal('a', 4)
    expect(await run.result()).toEqual([1, 2, 3, 4])
  })
})

test.each([
  ['no limiter', Infinity, [0, 3]],
  ['a limiter', 3, [1]],
  ['a limiter whose slots have all failed', 2, [0, 1]],
  ['a limiter of one', 1, [2]],
])('branches with %s keep their own results through retries and replays', async (_, width, failing) => {
  const { step, broken, done, countKeys } = world(...failing.map((at) => `fetch ${at}`))
  const expected = range(6).map((at) => [`fetch ${at}`, `save ${at}`])
  await afterFailure(
    async (flow) => {
      const limit = limiter(width)
      const branch = async (at: number) => [
        await step(flow, 'fetch', `fetch ${at}`),
        await step(flow, 'save', `save ${at}`),
      ]
      const results = await Promise.all(range(6).map((at) => limit(() => branch(at))))
      await flow.sleep('replay', 1)
      return results
    },
    async (run) => {
      await run.retry()
      await until(run, 'failed')
      broken.clear()
      await run.retry()
      expect(await until(run, 'done')).toMatchObject({ result: expected })
    },
  )
  expect(done.toSorted()).toEqual(expected.flat().toSorted())
  expect(countKeys(`fetch ${failing[0]}`)).toBe(1)
})

test('a fix that would give a branch the result of another is refused', async () => {
  const { step, bug, broken } = world('parse 0')
  await afterFailure(
    async (flow) => {
      const results = await Promise.allSettled(
        range(3).map(async (at) => {
          await step(flow, 'fetch')
          bug(`parse ${at}`)
          return await step(flow, 'save', `save ${at}`)
        }),
      )
      if (results.some(({ status }) => status === 'rejected')) throw new Error('some have failed')
      return results
    },
    async (run) => {
      broken.clear()
      expect(await refusalOf(run)).toContain("steps 'save'")
      await run.retry({ from: 'save' })
      expect(await run.result()).toMatchObject(range(3).map((at) => ({ value: `save ${at}` })))
    },
  )
})

test.each([
  ['a step, and a shield', 'ship', true],
  ['a step, and no shield', 'ship', false],
  ['a bug, and a shield', 'bug', true],
  ['a bug, and no shield', 'bug', false],
])(
  'a run that has cleaned up (%s) is refused, and `from` charges again with a new key',
  async (_, fault, isShielded) => {
    const { step, bug, broken, done, countKeys } = world(fault)
    await afterFailure(
      async (flow) => {
        await step(flow, 'check')
        await step(flow, 'charge')
        try {
          bug()
          await step(flow, 'ship')
        } catch (error) {
          await (isShielded ? flow.shield(() => step(flow, 'refund')) : step(flow, 'refund'))
          throw error
        }
      },
      async (run) => {
        broken.clear()
        expect(await refusalOf(run)).toContain("'refund#1'")
        expect(await run.read()).toMatchObject({ status: 'failed' })
        await run.retry({ from: 'charge' })
        await until(run, 'done')
      },
    )
    expect([done, countKeys('charge')]).toEqual([['check', 'charge', 'refund', 'charge', 'ship'], 2])
  },
)

test('a refusal lists all steps after the failure, and names no place to go back to', async () => {
  const { step, broken } = world('ship')
  await afterFailure(
    (flow) =>
      step(flow, 'ship').catch(async () => {
        await step(flow, 'refund')
        await step(flow, 'apologise')
        throw new Error('not sent')
      }),
    async (run) => {
      broken.clear()
      expect((await refusalOf(run)).match(/'.*?'/g)).toEqual(["'refund#1'", "'apologise#1'"])
    },
  )
})

test('ignoreCleanUp does not repeat the rest of a loop that collects errors', async () => {
  const { step, broken } = world('ada')
  await afterFailure(
    async (flow) => {
      const errors: unknown[] = []
      for (const name of ['ada', 'bob']) await step(flow, name).catch((error: unknown) => errors.push(error))
      if (errors.length > 0) throw new AggregateError(errors)
    },
    async (run) => {
      broken.clear()
      expect(await refusalOf(run)).not.toContain('--ignore-clean-up')
      await expect(run.retry({ ignoreCleanUp: true })).rejects.toThrow("'bob#1'")
    },
  )
})

test('a refusal does not advise ignoreCleanUp for a loop that throws its first error', async () => {
  const { step } = world('ada')
  await afterFailure(
    async (flow) => {
      const errors: Error[] = []
      for (const name of ['ada', 'bob']) await step(flow, name).catch((error: Error) => errors.push(error))
      throw errors[0]!
    },
    async (run) => expect(await refusalOf(run)).toMatch(/^(?!.*--ignore-clean-up).*'bob#1'/),
  )
})

test('branches that went on after the failure of another keep their steps and results', async () => {
  const { step, broken, done } = world('optional', '0.0', '1.1')
  const expected = range(3).map((branch) => range(4).map((at) => `${branch}.${at}`))
  await afterFailure(
    async (flow) => {
      await Promise.allSettled([step(flow, 'optional'), flow.step('beside', () => {})])
      const branches = expected.map(async (names) => {
        const results = []
        for (const name of names) results.push(await step(flow, 'work', name))
        return results
      })
      await Promise.allSettled(branches)
      const results = await Promise.all(branches)
      await flow.sleep('replay', 1)
      return results
    },
    async (run) => {
      broken.delete('0.0')
      await run.retry()
      await until(run, 'failed')
      broken.clear()
      await run.retry()
      expect(await until(run, 'done')).toMatchObject({ result: expected })
    },
  )
  expect(done.toSorted()).toEqual(expected.flat())
})

test.each([false, true])(
  'a clean-up beside other branches is refused, and ignoring it repeats none of them (shield: %s)',
  async (isShielded) => {
    const { step, broken, done } = world('a0', 'b0')
    await afterFailure(
      async (flow) => {
        const branches = ['a', 'b', 'c'].map(async (name) => {
          for (const at of range(3)) await step(flow, `${name}${at}`)
        })
        await Promise.all(branches).catch(async (error: unknown) => {
          await (isShielded ? flow.shield(() => step(flow, 'report')) : step(flow, 'report'))
          throw error
        })
        await flow.sleep('replay', 1)
      },
      async (run) => {
        broken.clear()
        expect((await refusalOf(run)).match(/'.*?'/g)).toEqual(["'report#1'"])
        await run.retry({ ignoreCleanUp: true })
        await until(run, 'done')
      },
    )
    expect([done.length, new Set(done).size]).toEqual([10, 10])
  },
)

test.each(['own names', 'one name'])('a limiter that went on after a failure swaps no results (%s)', async (naming) => {
  const { step, broken, done } = world('0.0')
  const expected = range(5).map((task) => [`${task}.0`, `${task}.1`])
  await afterFailure(
    async (flow) => {
      const limit = limiter(2)
      const work = (name: string) => step(flow, naming === 'one name' ? 'work' : name, name)
      const tasks = expected.map(([first, second]) => limit(async () => [await work(first!), await work(second!)]))
      await Promise.allSettled(tasks)
      const results = await Promise.all(tasks)
      await flow.sleep('replay', 1)
      return results
    },
    async (run) => {
      broken.clear()
      const answer = await run.retry().then(() => until(run, 'done').then(({ result }) => result), String)
      const refusal: unknown = expect.stringContaining("steps 'work'")
      expect(answer).toBeOneOf(naming === 'one name' ? [expected, refusal] : [expected])
    },
  )
  expect(done).toEqual([...new Set(done)])
})

test.each(['bug', 'ship'])('the failed loser of Promise.any stays failed in a retry after %s', async (fault) => {
  const { step, bug, broken, done } = world('card', fault)
  await afterFailure(
    async (flow) => {
      await Promise.any([step(flow, 'card'), step(flow, 'invoice')])
      bug()
      await step(flow, 'ship')
    },
    async (run) => {
      broken.clear()
      await run.retry()
      await until(run, 'done')
    },
  )
  expect(done).toEqual(['invoice', 'ship'])
})

test('a failed clean-up is finished first, and naming the failed step then goes on under its key', async () => {
  const { step, broken, done, countKeys } = world('ship', 'report')
  await afterFailure(
    async (flow) => {
      try {
        await step(flow, 'ship')
      } finally {
        await flow.shield(() => step(flow, 'report'))
      }
    },
    async (run) => {
      broken.clear()
      await run.retry()
      expect(await until(run, 'failed')).toMatchObject({ error: { message: 'ship is broken' } })
      expect(await refusalOf(run)).toContain('--ignore-clean-up')
      await run.retry({ from: 'ship#1' })
      await until(run, 'done')
    },
  )
  expect([done, countKeys('ship'), countKeys('report')]).toEqual([['report', 'ship', 'report'], 1, 2])
})

test('`from` replaces a bad result, keeps the steps beside it, and gives no old answer to a new question', async () => {
  const { step, done } = world()
  let text = 'bad'
  const job = declare('job', async (flow) => {
    for (const at of range(60)) await step(flow, 'page', `page ${at}`)
    const [extracted] = await Promise.all([flow.step('extract', () => text), step(flow, 'beside')])
    return [extracted, await flow.receive('approval'), await step(flow, 'save')]
  })
  const { act } = await serve([job], { count: 2 })
  await act(async () => {
    const run = job.get('1')
    await run.start()
    expect(await refusalOf(run, 'extract')).toContain('has not ended')
    await run.signal('approval', 'old')
    await run.result()
    expect(await refusalOf(run, 'extrakt')).toContain("use one of 'page',")
    text = 'good'
    for (const from of ['extract', 'page#59']) {
      done.length = 0
      await run.retry({ from })
      await run.signal('approval', from)
      expect(await run.result()).toEqual(['good', from, 'save'])
      expect(done).toEqual(from === 'extract' ? ['save'] : ['page 58', 'page 59', 'beside', 'save'])
    }
  })
})

test('a run that was cancelled by mistake goes on', async () => {
  const { step, done } = world()
  const job = declare('job', async (flow) => [await step(flow, 'a'), await flow.receive('ok')])
  const { act } = await serve([job])
  await act(async () => {
    const run = job.get('1')
    expect(await refusalOf(run)).toContain('never started')
    await run.start()
    await until(run, 'waiting')
    await run.cancel()
    await until(run, 'cancelled')
    await run.retry()
    await run.signal('ok', 1)
    expect([await run.result(), done]).toEqual([['a', 1], ['a']])
  })
})

test('a retry needs end and its own right, `from` also that to restart, and a repeated request does nothing', async () => {
  const { step, done } = world()
  const job = declare('job', (flow) => step(flow, 'a'))
  await using mesh = await openTestMesh({ mesh: 'shop', logLevel: 'silent' })
  const replica = await mesh.startActor('replica', { modules: [job], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const run = job.get('1')
  await replica.act(() => run.start().then(() => run.result()))
  for (const right of ['end', 'call job#$retry', 'call job#$restart']) {
    await expect(visitor.act(() => run.retry({ from: 'a' }))).rejects.toMatchObject({ cause: { right } })
    await expect(visitor.act(() => run.retry({ restartChildren: true }))).rejects.toMatchObject({ cause: { right } })
    await replica.act(async () => await issueGrant({ to: (await waitForActor('visitor')).id, can: [right] }))
  }
  for (const _ of range(2)) {
    await visitor.act(
      async () =>
        await Array.fromAsync((await waitForActor('replica')).stream('greenroom#runRetry', 'job', '1', 'same', 'a')),
    )
    await replica.act(() => run.result())
  }
  expect(done).toEqual(['a', 'a'])
})

test('a step that was refunded stays failed, although another branch has failed beside the refund', async () => {
  const { step, broken, done } = world('ship', 'c')
  await afterFailure(
    (flow) =>
      Promise.all([
        step(flow, 'ship').catch(() => flow.shield(() => step(flow, 'refund'))),
        Array.fromAsync('abc', (name) => step(flow, name)),
      ]),
    async (run) => {
      broken.clear()
      await run.retry()
      await until(run, 'done')
    },
  )
  expect(done.toSorted()).toEqual(['a', 'b', 'c', 'refund'])
})

test("a retry finishes a branch's clean-up that has failed after the function's end", async () => {
  const { step, broken, done } = world('check', 'refund')
  const order = (flow: Flow) =>
    step(flow, 'charge')
      .then(() => step(flow, 'ship'))
      .catch(() => flow.shield(() => step(flow, 'refund')))
  await afterFailure(
    (flow) => Promise.all([step(flow, 'check'), order(flow)]),
    async (run) => {
      broken.clear()
      await run.retry()
      await until(run, 'failed')
    },
  )
  expect(done).toEqual(['charge', 'refund'])
})

test.each(['in turn', 'together'])(
  'a fix that would shift the steps of one name is refused if they ran %s',
  async (how) => {
    const { step, bug, broken } = world('ada')
    const bill = async (flow: Flow, name: string) => {
      if (how === 'in turn') await step(flow, 'load')
      bug(name)
      return await step(flow, 'charge')
    }
    await afterFailure(
      async (flow) => {
        const each = (name: string) => bill(flow, name).catch(() => 'skipped')
        const names = ['ada', 'bob', 'eve']
        const results = await (how === 'in turn' ? Array.fromAsync(names, each) : Promise.all(names.map(each)))
        if (results.includes('skipped')) throw new Error('some are unpaid')
      },
      async (run) => {
        broken.clear()
        expect(await refusalOf(run)).toMatch(/'charge'.*order/)
      },
    )
  },
)

test("a clean-up's step does not stand in for a step of the same name", async () => {
  const { step, bug, broken, done } = world('bug')
  await afterFailure(
    async (flow) => {
      try {
        bug()
        await step(flow, 'mail', 'thanks')
      } catch (error) {
        await flow.shield(() => step(flow, 'mail', 'sorry'))
        throw error
      }
    },
    async (run) => {
      broken.clear()
      expect(await refusalOf(run)).toContain("'mail#1'")
      await run.retry({ ignoreCleanUp: true })
      await until(run, 'done')
    },
  )
  expect(done).toEqual(['sorry', 'thanks'])
})
