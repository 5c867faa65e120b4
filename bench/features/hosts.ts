// Starts on a hosting root that has the project installed, and grants.
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { issueGrant, listGrants, machineId, revokeGrant } from '../../admin.ts'
import * as g from '../../index.ts'
import { command, MESH, range, row, SCALE, startCommand } from './row.ts'

const FILES = 50 * SCALE

/** A module that imports all its files, which have 9 kB each. */
function writeModule(folder: string): string {
  const helper = (n: number): string =>
    `/** Says what ${n} costs. */\nexport const price${n} = (item) => \`\${item.name}: \${item.cents / ${n + 1}}\`\n`
  mkdirSync(`${folder}/lib`)
  for (const n of range(FILES)) writeFileSync(`${folder}/lib/${n}.js`, range(100).map(helper).join(''))
  const imports = range(FILES).map((n) => `import './lib/${n}.js'\n`)
  const exposing = "import { expose } from 'greenroom'\nexport default expose(import.meta, { one: () => 1 }, 'big')\n"
  writeFileSync(`${folder}/big.js`, imports.join('') + exposing)
  return resolve(folder, 'big.js')
}

async function starts(): Promise<void> {
  using folder = mkdtempDisposableSync('big-')
  const { default: big } = (await import(writeModule(folder.path))) as { default: g.ExposedModule }
  const start = (options: g.ActorOptions): Promise<void> =>
    g.openNursery(
      async (nursery) => await (await nursery.startActor('big', { modules: [big], ...options })).cancelActor(),
    )
  await row('local start, 50 files', () => start({}), 3)
  await row('remote start, 50 files', () => start({ on: 'host' }), 3)
}

async function grants(): Promise<void> {
  const { mesh } = MESH
  const to = await machineId({ mesh })
  const issue = (n: number) => issueGrant({ mesh, to, can: `call shop#f${n}` })
  await row('issue 10 grants', async () => {
    for (const n of range(10 * SCALE)) await issue(n)
  })
  await row('issue and revoke one more', async (n) => await revokeGrant((await issue(n)).id, { mesh }), 3)
  await row('listGrants', () => listGrants({ mesh }), 3)
  await row('greenroom can', () => command('can'))
}

const host = startCommand('up --name host --allow-spawn --listen 127.0.0.1:0')
try {
  await g.run(
    async () => {
      await g.waitForActor('host')
      await grants()
      await starts()
    },
    { ...MESH, grants: 'required' },
  )
} finally {
  host.kill()
  await once(host, 'exit')
}
