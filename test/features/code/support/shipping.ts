// A laptop, which is this process, and hosts with files of their own.
import { randomUUID } from 'node:crypto'
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { expect, onTestFinished, vi } from 'vitest'
import {
  BootFailed,
  type ExposedModule,
  groupMembers,
  type JoinedMesh,
  joinMesh,
  type MeshOptions,
  openNursery,
} from '../../../../index.ts'
import { redirectLogs } from '../../../../node/actor/log.ts'
import { eventually } from '../../../support/eventually.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { fixtureSource } from '../../../support/fixture-source.ts'
import { checkout } from '../../../support/installed.ts'
import { machineIn, type Member, startMember } from '../../grants/support/members.ts'

const SHOP = new URL('../fixtures/shop/shop.ts', import.meta.url)

export interface Shop {
  readonly folder: string
  readonly modules: ExposedModule[]
  readonly price: () => number
  readonly file: () => string
  readonly read: (name: string) => string
  readonly fail: () => never
  readonly priceOn: (on?: string) => Promise<unknown>
  write(name: string, content: string | Uint8Array): void
}

/** Writes a project and imports it. Its folder has a space and an accent, and its price is 20. */
export async function newShop(directory: string, files: Record<string, string | Uint8Array> = {}): Promise<Shop> {
  const id = randomUUID().slice(0, 8)
  const folder = join(realpathSync(directory), `my café ${id}`)
  const write: Shop['write'] = (name, content) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), content)
  }
  const all = {
    'package.json': JSON.stringify({ name: 'shop', type: 'module', greenroom: { include: ['data/**'] } }),
    'price.ts': fixtureSource(new URL('price.ts', SHOP)),
    'shop.ts': fixtureSource(SHOP, relative(folder, join(checkout, 'index.ts'))).replace('NAMESPACE', id),
    ...files,
  }
  for (const [name, content] of Object.entries(all)) write(name, content)
  const loaded = (await import(join(folder, 'shop.ts'))) as Omit<Shop, 'modules'> & { shop: ExposedModule }
  return { ...loaded, modules: [loaded.shop], folder, write }
}

export async function startHost(directory: string, name: string, options: MeshOptions = {}): Promise<Member> {
  return await startMember(machineIn(directory, name), { name, allowCode: true, ...options })
}

/** Joins the hosts' mesh, and collects what this process logs. */
export async function joinAsLaptop(
  directory: string,
  hosts: readonly Member[],
  options: MeshOptions = {},
): Promise<JoinedMesh & { readonly logged: string[] }> {
  for (const [name, value] of Object.entries(machineIn(directory, 'laptop'))) vi.stubEnv(name, value)
  onTestFinished(() => void vi.unstubAllEnvs())
  const logged: string[] = []
  onTestFinished(redirectLogs((line) => logged.push(line)))
  const join = hosts.map(({ address }) => address)
  const mesh = await joinMesh({ name: 'laptop', ship: true, join, profile: 'lan', ...options })
  await eventually('the hosts are known', () => groupMembers('greenroom:hosts').length >= hosts.length)
  return Object.assign(mesh, { logged })
}

/** The message with which an actor of the shop fails to start on a host. */
export async function bootFailure(shop: Shop, on = 'alpha'): Promise<string> {
  const error = await failureOf(openNursery((nursery) => nursery.startActor('till', { modules: shop.modules, on })))
  expect(error).toBeInstanceOf(BootFailed)
  return (error as Error).message
}
