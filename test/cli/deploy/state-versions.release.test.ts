import { expect, test } from 'vitest'
import { openMeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { readStateVersions } from '../../../deploy/rollout/state-versions.ts'
import { joinMesh, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { freePort, Site } from '../../deploy/site.ts'
import { command, rows, ShopProject } from '../../deploy/support.ts'

const directory = useRuntimeDir()
const HOST = { mesh: 'studio', name: 'alpha', allowCode: true, profile: 'lan' } as const
const IMPORT = `const { entity, joinMesh } = await import(String('${new URL('../../../index.ts', import.meta.url).href}'))`

function kind(name: string, migrations: number): string {
  const options = `{ initial: () => ({}), migrations: Array(${migrations}).fill((old) => old) }`
  return `export const ${name} = entity(import.meta, '${name}', { touch() {} }, ${options});`
}

/** Reads through a view that is older than the deploy. */
async function afterDeploy(...args: string[]): Promise<unknown> {
  await using view = await openMeshView('studio')
  await command(0, 'deploy', ...args)
  const { name, version } = (await rows())[0]!
  return await readStateVersions(view, name, [version!])
}

test('each release of a file reports its own migrations, or none', async () => {
  const project = new ShopProject(directory.path)
  await using _alpha = await joinMesh(HOST)
  const read = async (top: string): Promise<unknown> =>
    await afterDeploy(project.write('one', { top }), '--on', 'alpha')
  expect(await read('')).toEqual([])
  expect(await read(kind('tally', 1))).toEqual([['tally', 1]])
  expect(await read(kind('tally', 2) + kind('cart', 0))).toEqual([
    ['cart', 0],
    ['tally', 2],
  ])
})

test('the kinds that only a child serves count too', async () => {
  const project = new Site(directory.path, 0)
  project.put('cart.mjs', `${IMPORT}; ${kind('cart', 3)}`)
  const file = project.put(
    'shop.mjs',
    `${IMPORT.replace('entity, joinMesh', 'expose, openNursery, sleep')}
    expose(import.meta, { serve }, 'shop')
    export async function serve() {
      const { cart } = await import('./cart.mjs')
      await openNursery(async (nursery) => { await nursery.startActor('clerk', { modules: [cart] }); await sleep(1e6) })
    }`,
  )
  await using _alpha = await joinMesh(HOST)
  expect(await afterDeploy(file, '--on', 'alpha', '--main', 'serve')).toEqual([['cart', 3]])
})

test('a folder reports the kinds that it joins the mesh with, unless it sets its own version', async () => {
  const site = new Site(directory.path, await freePort())
  await using _alpha = await joinMesh(HOST)
  expect(await afterDeploy(site.write('one'), ...site.flags)).toEqual([])
  site.script('node main.mjs')
  const read = async (options: string): Promise<unknown> => {
    const start = `await joinMesh({ modules: [cart], ${options} }); await import('./server.js')`
    site.put('main.mjs', `${IMPORT}; ${kind('cart', 1)} ${start}`)
    return await afterDeploy(site.folder)
  }
  expect(await read("name: 'web'")).toEqual([['cart', 1]])
  expect(await read("version: '2.0'")).toBeUndefined()
})

test('the migrations of a frozen actor, or of a version that runs nowhere, are unknown', async () => {
  await using _alpha = await joinMesh(HOST)
  await command(0, 'deploy', new ShopProject(directory.path).write('one', { top: kind('cart', 1) }), '--on', 'alpha')
  const { version } = (await rows())[0]!
  await using view = await openMeshView('studio')
  expect(await readStateVersions(view, 'shop', ['0'.repeat(64)])).toBeUndefined()
  const { pid } = await readVitals(await waitForActor('shop'))
  process.kill(pid, 'SIGSTOP')
  try {
    expect(await readStateVersions(view, 'shop', [version!])).toBeUndefined()
  } finally {
    process.kill(pid, 'SIGCONT')
  }
})
