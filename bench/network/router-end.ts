// Runs on the router, which redirects the hosts' connections here. Each goes on to the same port of the other host.
import { type LinkShape, startSlowLink } from '../../test/support/slow-link.ts'
import { readSetup, serveRequests } from './end.ts'
import { PORTS } from './plan.ts'

const { shape, hosts } = await readSetup<{ shape: LinkShape; hosts: string[] }>()
for (const port of Object.values(PORTS))
  await startSlowLink(shape, ({ remoteAddress }) => ({ host: hosts.find((host) => host !== remoteAddress)!, port }), {
    host: '0.0.0.0',
    port,
  })
await serveRequests()
