import { describe, expect, test } from 'vitest'
import { type Nursery, nurseryReports, shield, sleep } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'
import { deadline } from '../support/headroom.ts'
import { callInAnswer, fail, failInAnswer, failLater, ready } from './fixtures/failures.ts'
import { openPatientNursery } from './support/patient-nursery.ts'
import { modules, errorsOf, names, together } from './support/failures.ts'
import { useTestMesh } from './support/test-mesh.ts'

useTestMesh()

describe('25 actors', () => {
  test('that fail at once: all 25 errors arrive', async () => {
    const { errors } = await together((portal, i) => portal.run(fail, names[i]!))
    expect(errors).toEqual(names.toSorted())
  })

  test('of which one fails and the rest fail during cancellation: all 25 errors arrive', async () => {
    const { errors } = await together((portal, i) => portal.run(failInAnswer, names[i]!, 300 + i * 1_000))
    expect(errors).toEqual(names.toSorted())
  })

  test('that would fail in turn: the first failure cancels the rest', async () => {
    const apart = deadline(5_000)
    const { errors, took, report } = await together((portal, i) => portal.run(failLater, 300 + i * apart, names[i]!))
    expect(errors).toEqual(['actor 0'])
    expect(took).toBeLessThan(300 + apart)
    expect(report?.children.filter(({ kind }) => kind === 'actor').map(({ outcome }) => outcome)).toEqual(
      names.map(() => 'cancelled'),
    )
  })
})

describe('failures at odd moments', () => {
  test('a boot failure that the body rethrows is aggregated with a failure of a task', async () => {
    const missing = { url: new URL('./fixtures/not-there.ts', import.meta.url).href, namespace: 'nothing' }
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const booting = nursery.startActor('broken', { modules: [missing] })
        nursery.start(async () => {
          await booting.catch(() => {})
          throw new RangeError('task')
        })
        await booting
      }),
    )
    expect(error).toBeInstanceOf(AggregateError)
    expect((error as AggregateError).errors.map(({ name }: Error) => name).toSorted()).toEqual([
      'BootFailed',
      'RangeError',
    ])
  })

  test('a failure while others are being started cancels those, and is thrown bare', async () => {
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        nursery.start(async () => {
          await sleep(50)
          throw new RangeError('meanwhile')
        })
        await Promise.all(['a', 'b', 'c'].map((name) => nursery.startActor(name, { modules })))
      }),
    )
    expect(errorsOf(error)).toEqual(['meanwhile'])
  })

  test('a clean-up that fails after cancel() is a failure of the nursery', async () => {
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const portal = await nursery.runInActor('untidy', failInAnswer, 'the clean-up')
        await portal.call('failures#ready')
        nursery.cancel()
      }),
    )
    expect(errorsOf(error)).toEqual(['the clean-up'])
  })

  test('a call to a cancelled sibling adds no failure, even behind a shield', async () => {
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const daemon = await nursery.startActor('daemon', { modules })
        await daemon.run(ready)
        await nursery.runInActor('caller', callInAnswer, 'daemon')
        await eventually('the caller waits', async () => (await daemon.stats()).served.succeeded >= 2)
        const callFromHere = async (): Promise<void> => {
          try {
            await sleep(600_000)
          } finally {
            await shield(2_000, async () => {
              for (;;) await daemon.run(ready)
            })
          }
        }
        nursery.start(callFromHere)
        // and so does a nursery below, in which several do that
        nursery.start(async () => {
          await openPatientNursery((below) => {
            for (let i = 0; i < 2; i++) below.start(callFromHere)
          })
        })
        throw new RangeError('block')
      }),
    )
    expect(errorsOf(error)).toEqual(['block'])
  })
})

describe('the report', () => {
  test('lists the outcome of each child, while the nursery runs and after it has failed', async () => {
    let open: Nursery | undefined
    const before = Date.now()
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        open = nursery
        const portal = await nursery.startActor('daemon', { modules })
        expect(nursery.report.children).toMatchObject([
          { name: 'daemon', kind: 'actor', id: portal.id, outcome: 'running' },
        ])
        await (await nursery.runInActor('one-shot', ready)).result()
        await eventually('the one-shot is gone', () => nursery.report.children[1]?.endedAt !== undefined)
        nursery.start(async function patience() {
          await sleep(600_000)
        })
        await nursery.runInActor('failing', fail, 'oops')
        await sleep(600_000)
      }),
    )
    const report = open!.report
    expect(nurseryReports(error)).toEqual([report])
    expect(report).toMatchObject({ actor: 'test', forgotten: 0 })
    expect(report.endedAt).toBeGreaterThanOrEqual(report.startedAt)
    expect(report.children.map(({ name, kind, outcome }) => [name, kind, outcome])).toEqual([
      ['daemon', 'actor', 'cancelled'],
      ['one-shot', 'one-shot', 'done'],
      ['patience', 'task', 'cancelled'],
      ['failing', 'one-shot', 'failed'],
    ])
    const [daemon, , task, failed] = report.children
    expect(daemon?.steps.map(({ step }) => step)).toEqual(['cancel'])
    expect(daemon?.steps[0]?.why).toContain('its nursery failed')
    expect(daemon?.steps[0]?.at).toBeGreaterThanOrEqual(before)
    expect(daemon?.pid).toBeGreaterThan(1)
    expect(task?.pid).toBeUndefined()
    expect(failed?.error).toContain('RangeError: oops')
    for (const child of report.children) expect(child.endedAt).toBeGreaterThanOrEqual(child.startedAt)
  })

  test('an error through nested nurseries has the report of each, the innermost first', async () => {
    const error = await failureOf(
      openPatientNursery(async () => {
        await openPatientNursery((inner) => void inner.start(() => fail('deep')))
      }),
    )
    expect(nurseryReports(error).map(({ children }) => children.map(({ name }) => name))).toEqual([['task'], []])
    expect(nurseryReports('no object')).toEqual([])
  })
})
