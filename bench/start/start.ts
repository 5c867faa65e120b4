// Measures starts with the installed package: alone, and in a project with other packages and other versions.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { execute, newProject } from '../../test/support/installed.ts'
import { type Command, type Reading, serve } from '../driver.ts'

/** Their `supports-color` is older than the one that libp2p uses, as in most projects. */
const OTHERS = ['fastify@5.12.10', 'jest@30.5.2', 'supports-color@7.2.0']
const UPDATED = ['libp2p', '@libp2p/utils', '@noble/curves', 'valibot', 'ms']
/** Uncounted starts that link the packages and fill the compile cache. */
const WARM_UPS = 3

const PROGRAM = `import { expose, openNursery, run } from 'greenroom'

export function cost() {
  const { user, system } = process.cpuUsage()
  return { ms: (user + system) / 1000, bytes: process.memoryUsage.rss() }
}
expose(import.meta, { cost })

if (import.meta.main)
  await run(async () => {
    const program = cost()
    const child = await openNursery(async (nursery) => (await nursery.runInActor('child', cost)).result())
    console.log(JSON.stringify({ program, child }))
  })
`

type Costs = Record<'program' | 'child', { readonly ms: number; readonly bytes: number }>

const [untouched, real] = [await newProject(), await newProject({ packages: OTHERS })]

async function start(project: string): Promise<Costs> {
  return JSON.parse(await execute(process.execPath, ['main.js'], project)) as Costs
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'start') throw new Error('this pair measures only starts')
  const [{ child: floor }, { child, program }] = [await start(untouched), await start(real)]
  return {
    child: floor.ms,
    updated: child.ms / floor.ms,
    memory: child.bytes / floor.bytes,
    program: program.ms / child.ms,
  }
}

try {
  for (const name of UPDATED) {
    const file = join(real, 'node_modules', name, 'package.json')
    writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), version: '99.0.0' }))
  }
  for (const project of [untouched, real]) {
    writeFileSync(join(project, 'main.js'), PROGRAM)
    for (let i = 0; i < WARM_UPS; i++) await start(project)
  }
  await serve(measure, new Promise(() => {}))
} finally {
  for (const project of [untouched, real]) rmSync(project, { recursive: true, force: true })
}
