// The examples that lose their first host. Under TEST_RELAYED=1 that host is the only relay, so here they get a hub.
import { describe, test } from 'vitest'
import { queueJobs, type Stage, visitGreeters } from '../../examples/support/company.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { whyNoNetwork } from '../support/network.ts'
import { Star, STEP_MS } from './support/star.ts'

const reason = whyNoNetwork()
const HOSTS = ['first', 'second', 'laptop']

async function stageOn(star: Star, mesh: string): Promise<Stage> {
  const { machines } = star
  const hub = await star.up('hub', '--mesh', mesh)
  const env = { GREENROOM_JOIN: await star.on('hub', 'invite', '--mesh', mesh) }
  return {
    start: async (example, args, at) => {
      const host = star.host(HOSTS[at]!)
      const program = await machines.start(host, `examples/${example}.ts`, {
        args: [...args, '--listen', `/ip4/${host.address}/tcp/0`],
        env,
      })
      if (at > 0) return program
      // The oldest root is the arbiter, and that must be the first host.
      const hasJoined = async (): Promise<boolean> =>
        (JSON.parse(await star.on('hub', 'members', '--json', '--mesh', mesh)) as unknown[]).length > 1
      await pollSlowly('the first host has joined', hasJoined, STEP_MS)
      hub.kill('SIGTERM')
      await hub.waitForExit(STEP_MS)
      await star.up('hub', '--mesh', mesh)
      return program
    },
    lose: (_program, at) => machines.network.plug(star.host(HOSTS[at]!), 'down'),
  }
}

describe.skipIf(reason !== undefined)(
  `the examples through a relay${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(180_000) },
  () => {
    expectNothingLeft()

    test.for([
      ['go on with one host of a service when the link of the other goes down', 'greeters', visitGreeters],
      ['lose no job when the link of the arbiter that hands them out goes down', 'job-queue', queueJobs],
    ] as const)('%s', async ([, mesh, play]) => {
      using star = new Star('first', 'second')
      await play(await stageOn(star, mesh))
    })
  },
)
