import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { hostname } from 'node:os'
import { expose, joinMesh, service, singleton, type SingletonRun, sleep } from 'greenroom'

function podName(): string {
  return hostname()
}

/** Each request calls a replica, which may be in any pod. */
async function answer(response: ServerResponse): Promise<void> {
  try {
    response.end(`${await service('shop').run(podName)}\n`)
  } catch (error) {
    console.error(error)
    response.writeHead(503).end()
  }
}

async function cleanUp({ token }: SingletonRun): Promise<void> {
  for (;;) {
    console.log(`cleaning up with token ${token.order}`)
    await sleep(1_000)
  }
}

const stopped = once(process, 'SIGTERM')
// The server comes first, because the pod is ready as soon as it has joined.
const server = createServer((_request, response) => void answer(response)).listen(3000)
const mesh = await joinMesh({
  name: hostname(),
  listen: [':4001'],
  metrics: '[::]:9464',
  profile: 'lan',
  modules: [expose(import.meta, { podName }, 'shop')],
  groups: ['shop'],
  drainMs: 10_000,
})
// If the work throws, the process ends, and another pod takes over.
void singleton('clean-up', cleanUp)

await Promise.race([stopped, mesh.left])
await once(server.close(), 'close')
await mesh.leave()
