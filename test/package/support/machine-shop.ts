// A web service for machines with a real systemd, and the packages that those get.
import { cpSync, linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { execute, newProject } from '../../support/installed.ts'
import type { Datacentre } from './systemd-machines.ts'

const SERVER = `import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { joinMesh } from 'greenroom'
import edition from './edition.js'
import { add, logs } from './logs.js'

async function answer({ method, url }) {
  const [, key, id] = url.split('/')
  if (key === 'healthz') return await logs.get(key).with({ timeoutMs: 3_000 }).read().then(() => 'ok')
  if (key === 'token') return process.env.TOKEN
  if (method === 'GET') return JSON.stringify((await logs.get(key).read()).ids)
  await logs.get(key).run(add, Number(id))
  return hostname() + ' ' + edition
}

await joinMesh({ modules: [logs] })
console.log('an ordinary line')
console.error('a line on stderr')
createServer((request, response) => {
  request.resume()
  answer(request).then((text) => response.end(text), (error) => response.writeHead(503).end(String(error)))
}).listen(process.env.PORT)
`
const LOGS = `import { entity } from 'greenroom'
export function add(self, id) { self.state.ids.push(id) }
export const logs = entity(import.meta, 'log', { add }, { initial: () => ({ ids: [] }) })
`

/** Returns the project's folder. The machines find Node, and two builds named `first` and `second`, in /media/shared. */
export async function prepareShop({ shared }: Datacentre): Promise<string> {
  const manifest = { name: 'shop', type: 'module', scripts: { start: 'node server.js' } }
  const project = await newProject({ manifest, packages: ['pg'] })
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  writeFileSync(join(project, 'server.js'), SERVER)
  writeFileSync(join(project, 'logs.js'), LOGS)
  writeEdition(project, 'one')

  for (const build of ['first', 'second']) await execute('cp', ['-a', 'node_modules', join(shared, build)], project)
  const file = join(shared, 'second/greenroom/package.json')
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), build: 'second' }))
  try {
    linkSync(process.execPath, join(shared, 'node'))
  } catch {
    // It is on another disk.
    cpSync(process.execPath, join(shared, 'node'))
  }
  return project
}

export function writeEdition(project: string, edition: string): void {
  writeFileSync(join(project, 'edition.js'), `export default '${edition}'\n`)
}
