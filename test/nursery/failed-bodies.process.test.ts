// Work that has thrown is over, in each block that may run its body again.
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  claim,
  type Context,
  currentSignal,
  expose,
  openNursery,
  type Portal,
  runOnArbiter,
  runProcess,
  shield,
  singleton,
  sleep,
} from '../../index.ts'
import { redirectLogs } from '../../node/actor/log.ts'
import { eventually, openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { startProgram } from '../support/program.ts'

expectNothingLeft()

const log: string[] = []

export async function linger(what: string): Promise<void> {
  log.push(`${what} begins`)
  try {
    await sleep(Infinity)
  } finally {
    await delay(30)
    log.push(`${what} ends`)
  }
}
export async function* items(): AsyncGenerator<number> {
  yield 1
  await linger('stream')
}
export async function goodbye(): Promise<void> {
  await delay(30)
  log.push('goodbye ends')
}
export async function failLate(): Promise<void> {
  await linger('call').catch(() => Promise.reject(new Error('the clean-up has failed')))
}
export async function* counting(): AsyncGenerator<number> {
  for (let n = 0; ; n++) yield n
}
export async function hold(context: Context): Promise<void> {
  context.started(undefined)
  await sleep(Infinity)
}
const helper = expose(import.meta, { linger, items, goodbye, failLate, counting, hold }, 'failed-bodies')

type Block = (body: () => Promise<unknown>, portal: Portal) => Promise<unknown>

const BLOCKS: Record<string, Block> = {
  singleton: (body) => singleton('job', body),
  runOnArbiter: (body) => runOnArbiter(body),
  'lock.run': async (body) => {
    await using lock = await claim('job')
    return await lock.run(body)
  },
  'context.run': async (body, portal) => {
    await using context = await portal.openContext(hold)
    return await context.run(body)
  },
}

/** Begins one of each kind of work, and throws when all are under way. */
async function beginAllAndThrow(portal: Portal): Promise<never> {
  const withGoodbye = async () => {
    log.push('goodbye begins')
    try {
      await sleep(Infinity)
    } finally {
      await shield(5_000, () => portal.run(goodbye))
    }
  }
  const loop = async () => {
    log.push('loop begins')
    await sleep(Infinity).finally(() => log.push('loop ends'))
  }
  const others = [loop(), portal.run(linger, 'call'), Array.fromAsync(portal.run(items)), withGoodbye()]
  const fail = async () => {
    await eventually('all have begun', () => log.length === 5)
    throw new RangeError('own')
  }
  return (await Promise.all([...others, openNursery(() => linger('nursery')), fail()])) as never
}

const ALL_ENDED = ['call ends', 'goodbye ends', 'loop ends', 'nursery ends', 'stream ends']
const ended = (): string[] => log.filter((line) => line.endsWith('ends')).toSorted()

async function withHelper(body: (portal: Portal) => Promise<unknown>): Promise<void> {
  log.length = 0
  await using mesh = await openTestMesh({ profile: 'lan' })
  const { portal } = await mesh.startActor('helper', { modules: [helper] })
  await mesh.act(() => body(portal))
}

describe.each(Object.entries(BLOCKS))('the body of %s', (_, block) => {
  test.each(['inside', 'outside'])('throws only when all that it has begun has ended, %s a nursery', async (where) => {
    await withHelper(async (portal) => {
      const attempt = async () => {
        expect(await failureOf(block(() => beginAllAndThrow(portal), portal))).toBeInstanceOf(RangeError)
        expect(ended()).toEqual(ALL_ENDED)
      }
      await (where === 'inside' ? openNursery(attempt) : attempt())
    })
  })

  test('leaves its calls running when it succeeds', async () => {
    await withHelper(async (portal) => {
      const signal = await block(async () => {
        void failureOf(portal.run(linger, 'call'))
        await eventually('the call has begun', () => log.length > 0)
        return currentSignal()
      }, portal)
      await portal.ping()
      expect([log, signal]).toMatchObject([['call begins'], { aborted: false }])
    })
  })
})

test('a supervised task is restarted only when all that it has begun has ended', async () => {
  await withHelper(async (portal) => {
    let runs = 0
    const task = async () => (++runs === 1 ? await beginAllAndThrow(portal) : ended())
    const supervised = await openNursery((nursery) => nursery.start(task, { restart: 'transient' }), {
      strategy: 'one-for-one',
      backoff: { firstMs: 1, maxMs: 1 },
    })
    expect(await supervised.result()).toEqual(ALL_ENDED)
  })
})

test("a body that throws waits for a sibling's shield, which keeps its context, and for a program", async () => {
  await withHelper(async (portal) => {
    const cleanUp = async () => {
      await using context = await portal.openContext(hold)
      await delay(30)
      await context.run(() => log.push('shield ends'))
    }
    const sibling = async () => {
      try {
        await sleep(Infinity)
      } finally {
        await shield(5_000, cleanUp)
      }
    }
    const program = async () => {
      await failureOf(runProcess('sleep', [60]))
      log.push('program ends')
    }
    const body = () => Promise.all([sibling(), program(), delay(100).then(() => Promise.reject(new RangeError('own')))])
    await expect(singleton('job', body)).rejects.toBeInstanceOf(RangeError)
    expect(ended()).toEqual(['program ends', 'shield ends'])
  })
})

test('under joinMesh, the cancel of a promise that a failed body has not awaited does not end the process', async () => {
  await using program = await startProgram(new URL('fixtures/failed-lock.ts', import.meta.url))
  await program.waitForExit()
  expect(program.stdout).toEqual(['caught', 'lives'])
})

test("a body that throws leaves the enclosing block's calls and streams alone", async () => {
  await withHelper((portal) =>
    openNursery(async (nursery) => {
      void failureOf(portal.run(linger, 'outer call'))
      const numbers = portal.run(counting)
      const readAndThrow = async () => {
        await numbers.next()
        throw new RangeError('own')
      }
      await expect(singleton('job', readAndThrow)).rejects.toBeInstanceOf(RangeError)
      expect([(await numbers.next()).value, ended()]).toEqual([1, []])
      nursery.cancel()
    }),
  )
})

test('a loop that ignores its cancel does not hold a failed body, and an error in a clean-up is logged', async () => {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  await withHelper(async (portal) => {
    const stubborn = { goesOn: true }
    const body = async () => {
      void portal.run(failLate)
      void (async () => {
        while (stubborn.goesOn) await failureOf(portal.run(linger, 'stubborn'))
      })()
      await eventually('both have begun', () => log.length === 2)
      throw new RangeError('own')
    }
    await expect(singleton('job', body)).rejects.toBeInstanceOf(RangeError)
    stubborn.goesOn = false
  })
  expect(lines).toEqual([expect.stringContaining('the clean-up has failed')])
})
