import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { PROGRAM } from '../../features/debug/support/session.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { whyNoNetwork } from '../support/network.ts'
import { Star, STEP_MS } from './support/star.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(
  `debugging through a relay${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(180_000) },
  () => {
    expectNothingLeft()

    test('every debugging command reaches a program without a port, and its child', async () => {
      using star = new Star('depot')
      await star.open()
      const depot = await star.startDepot({ allowDebug: true })
      const written = async (...args: string[]): Promise<unknown> => {
        const file = join(star.machines.directory, args.join('-'))
        await star.greenroom(...args, '--output', file)
        return JSON.parse(readFileSync(file, 'utf8'))
      }
      expect(await written('profile', 'depot', '--for', '100ms')).toHaveProperty('nodes')
      expect(await written('heap', 'till')).toHaveProperty('snapshot')

      const attach = await star.command('laptop', 'attach', 'depot', '--json')
      const { url } = JSON.parse(await attach.waitForLine('"url"', STEP_MS)) as { url: string }
      const devtools = await star.start('laptop', 'test/hosts/relayed/fixtures/evaluate.ts', url, '6 * 7')
      await devtools.waitForLine('"value":42', STEP_MS)
      expect(await attach.waitForExit(STEP_MS)).toMatchObject({ code: 0 })

      {
        using session = star.terminal('laptop', 'debug', 'depot')
        await session.see(/depot>$/)
        await session.type('void setTimeout(() => { debugger }, 100)', /paused[^]*depot>$/)
        expect(await session.type('6 * 7')).toContain('\n42\n')
      }

      await star.command('laptop', 'call', 'till', 'stock#spin')
      await depot.waitForLine('spinning', STEP_MS)
      expect(await star.greenroom('debug', '--stuck', 'till')).toContain('spin')
    })

    test('a program without allowDebug refuses', async () => {
      using star = new Star('depot')
      await star.open('--allow-debug')
      await star.startDepot()
      for (const args of [
        ['profile', 'depot', '--output', '-'],
        ['debug', '--stuck', 'till'],
      ])
        await (await star.command('laptop', ...args, '--json')).waitForLine('DEBUG_REFUSED', STEP_MS)
    })

    test('a root that requires grants is not called frozen, and allows debugging only under a grant', async () => {
      using star = new Star('vault')
      await star.open()
      await star.up('vault', '--allow-debug', '--grants', 'required')
      expect(await star.greenroom('doctor')).toMatch(/note +reachability: vault \S+ answers, but was not examined/)
      const profile = ['profile', 'vault', '--for', '100ms', '--output', '-']
      await (await star.command('laptop', ...profile)).waitForLine("the right 'debug'", STEP_MS)
      const [holder = ''] = /12D3\w+/.exec(await star.greenroom('can')) ?? []
      const [grant = ''] = /greenroom-grant:\S+/.exec(await star.on('vault', 'grant', holder, 'debug')) ?? []
      await star.greenroom('grant', '--accept', grant)
      expect(JSON.parse(await star.greenroom(...profile))).toHaveProperty('nodes')
      await star.on('vault', 'revoke', holder)
      expect(await (await star.command('laptop', ...profile)).waitForExit(STEP_MS)).toMatchObject({ code: 1 })
    })

    test.for(['laptop', 'hub'])(
      'run --debug on the %s stops an actor on a closed host and its child, and holds deadlines',
      async (machine) => {
        using star = new Star('berlin')
        await star.open()
        await star.up('berlin', '--allow-spawn', '--allow-debug')
        const deadlineMs = deadline(2_000)
        {
          using session = star.terminal(machine, 'run', '--debug', PROGRAM, 'placed', String(deadlineMs))
          await session.see(/no price for gold[^]*miner>$/)
          expect(await session.type('answer 50', /paused[^]*miner>$/)).toMatch(/answered: 50[^]*deadline in director/)
          // The deadline must not pass in this time.
          await delay(1.2 * deadlineMs)
          await session.type('c', /remote pause: 2[^]*director>$/)
          await session.type('c', /root pause: 2\nstill there: 3/)
          await session.expectExit(0)
        }

        using nested = star.terminal(machine, 'run', '--debug', PROGRAM, 'hosted')
        await nested.see(/director on[^]*grandchild>$/)
      },
    )
  },
)
