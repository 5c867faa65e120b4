import { describe, expect, test } from 'vitest'
import { currentSignal, InvalidArgument, LimitExceeded, sleep } from '../../../index.ts'
import { ExitHandlers, MAX_EXIT_HANDLERS } from '../../../node/actor/exit-handlers.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { deadline } from '../../support/headroom.ts'

describe('exit handlers', () => {
  test('run once, one at a time, in reverse order', async () => {
    const exits = new ExitHandlers()
    const log: string[] = []
    for (const name of ['a', 'b', 'c'])
      exits.add(async () => {
        await sleep(name === 'c' ? 20 : 1)
        log.push(name)
      })
    await Promise.all([exits.run(1_000), exits.run(1_000)])
    expect(log).toEqual(['c', 'b', 'a'])
  })

  test('can be unregistered individually', async () => {
    const exits = new ExitHandlers()
    let calls = 0
    const release = (): void => {
      calls += 1
    }
    const undo = exits.add(release)
    exits.add(release)
    undo()
    undo()
    await exits.run(1_000)
    expect(calls).toBe(1)
  })

  test('all run even if one throws, and the error is logged', async () => {
    const lines: string[] = []
    const undo = redirectLogs((line) => void lines.push(line))
    const exits = new ExitHandlers()
    let released = false
    exits.add(() => {
      released = true
    })
    exits.add(() => {
      throw new RangeError('stuck lid')
    })
    await exits.run(1_000)
    undo()
    expect(released).toBe(true)
    expect(lines.join()).toContain('stuck lid')
  })

  test('all run even if one times out', async () => {
    const exits = new ExitHandlers()
    const log: string[] = []
    exits.add(() => void log.push('released'))
    exits.add(() => new Promise(() => {}))
    exits.add(async () => await sleep(600_000).catch((error: Error) => log.push(error.message)))
    const started = performance.now()
    await exits.run(50)
    expect(performance.now() - started).toBeLessThan(deadline(500))
    expect(log.toSorted()).toEqual(['cancelled by this process: the onExit handlers timed out after 50 ms', 'released'])
  })

  test('run before the timeout even if a later one hangs', async () => {
    const exits = new ExitHandlers()
    let inTime = false
    exits.add(() => {
      inTime = !currentSignal().aborted
    })
    exits.add(() => new Promise(() => {}))
    await exits.run(200)
    expect(inTime).toBe(true)
  })

  test('must be functions, registered before exit, and limited in number', async () => {
    const exits = new ExitHandlers()
    expect(() => exits.add('release' as never)).toThrow(InvalidArgument)
    const undos = Array.from({ length: MAX_EXIT_HANDLERS }, () => exits.add(() => {}))
    expect(() => exits.add(() => {})).toThrow(LimitExceeded)
    undos[0]!()
    exits.add(() => {})
    await exits.run(1_000)
    expect(() => exits.add(() => {})).toThrow('onExit was called too late')
  })
})
