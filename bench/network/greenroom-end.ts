import { invite, openNursery, run, waitForActor } from '../../index.ts'
import { busyShare } from '../pool/busy-share.ts'
import { ARGUMENT } from '../subject.ts'
import { readSetup, serveRequests, usage } from './end.ts'
import { functions, pieces, three } from './functions.ts'
import { PORTS } from './plan.ts'
import { type Client, reply } from './workloads.ts'

const MESH = 'bench-network'
const { role, invitation } = await readSetup()
const options = { listen: [`/ip4/0.0.0.0/tcp/${PORTS.greenroom}`], profile: 'wan' } as const

async function serve(): Promise<void> {
  await openNursery(async (nursery) => {
    const child = await nursery.startActor('worker', { modules: [functions] })
    await serveRequests({
      invitation: await invite(MESH),
      usageOf: async (column) => {
        if (column === 'root') return usage()
        // Whatever the root does for its child's traffic counts too.
        const { cpuUs, peakMb } = await child.run(usage)
        return { cpuUs: cpuUs + usage().cpuUs, peakMb }
      },
    })
  })
}

async function call(): Promise<void> {
  await serveRequests({ clients: { child: await clientOf('worker'), root: await clientOf('service') } })
}

async function clientOf(name: string): Promise<Client> {
  const portal = await waitForActor(name)
  await portal.run(reply, 'connect')
  return {
    echo: async (value) => await portal.run(reply, value),
    three: async () => (await Array.fromAsync(portal.run(three, ARGUMENT))).length,
    pool: async (windowMs) => await busyShare(name, windowMs),
    pull: async (_kind, take) => {
      for await (const _ of portal.run(pieces)) if (!take()) break
    },
  }
}

if (role === 'callee')
  await run(serve, { ...options, mesh: MESH, name: 'service', modules: [functions], allowSpawn: true })
else await run(call, { ...options, join: invitation })
