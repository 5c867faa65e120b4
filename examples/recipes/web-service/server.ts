import { hash, timingSafeEqual } from 'node:crypto'
import Fastify from 'fastify'
import { joinMesh } from 'greenroom'
import { links, pointTo, visit } from './links.ts'

const { API_TOKEN, HOST = '0.0.0.0', PORT = '3000' } = process.env
if (!API_TOKEN) throw new Error('API_TOKEN is not set')

function hasToken(authorization = ''): boolean {
  return timingSafeEqual(hash('sha256', authorization, 'buffer'), hash('sha256', `Bearer ${API_TOKEN}`, 'buffer'))
}

const app = Fastify({ logger: { level: 'warn' } })

app.get('/healthz', async (_request, reply) => {
  try {
    await links.get('healthz').with({ timeoutMs: 3_000 }).read()
    return 'ok'
  } catch (error) {
    app.log.warn(error)
    return await reply.code(503).send('the store does not answer')
  }
})

const schema = { body: { type: 'string', format: 'url' } }
app.put<{ Params: { name: string }; Body: string }>('/go/:name', { schema }, async (request, reply) => {
  if (!hasToken(request.headers.authorization)) return await reply.code(401).send('wrong token')
  await links.get(request.params.name).run(pointTo, request.body)
  return 'saved'
})

app.get<{ Params: { name: string } }>('/go/:name', async (request, reply) => {
  const target = await links.get(request.params.name).run(visit)
  return await (target === undefined ? reply.code(404).send('no such link') : reply.redirect(target))
})

const mesh = await joinMesh({ modules: [links] })
await app.listen({ host: HOST, port: Number(PORT) })

// If an operator stops this actor, exit, so that the host starts a new instance.
await mesh.left
await app.close()
