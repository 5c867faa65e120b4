// A shop with a gateway for pages. Run `node server.ts` and `npx vite`, and open the link in two tabs.
import { invite, run, sleep } from 'greenroom'
import { shop } from './shop.ts'

const HOUR_MS = 3_600_000
const mesh = 'tea-shop'
const port = process.argv[2] ?? 4002

async function main(): Promise<void> {
  const invitation = await invite(mesh, { can: ['call shop#*', 'subscribe served'], expiresInMs: HOUR_MS })
  console.log(`http://localhost:5173/#${invitation}`)
  await sleep(HOUR_MS)
}

await run(main, { mesh, name: 'shop', modules: [shop], gateway: `ws://127.0.0.1:${port}` })
