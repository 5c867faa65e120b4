import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()

const PROGRAM = `import { exec } from 'node:child_process'
import { promisify } from 'node:util'
import { batch, currentActor, expose, openNursery, run, topic } from 'greenroom'
const news = topic('news')
export const say = (text) => news.publish(text)
expose(import.meta, { say })
if (import.meta.main) await run(async () => {
  const batches = batch(await news.subscribe(), { size: 3 })
  for (const startMethod of ['process', 'thread'])
    await openNursery((nursery) => nursery.runInActor({ name: 'speaker', startMethod }, say, startMethod))
  await promisify(exec)('echo pipe | node_modules/.bin/greenroom publish --mesh news news')
  console.log((await batches.next()).value.join())
  console.log(await (await fetch(currentActor().metricsUrl)).text())
}, { mesh: 'news', metrics: ':0' })`

test(
  'the installed package carries a topic on Node 22, and counts it in metrics',
  { timeout: INSTALL_MS },
  async () => {
    const [project, node] = await Promise.all([newProject(), nodeBinary('22.18.0')])
    onTestFinished(() => rm(project, { recursive: true, force: true }))
    await writeFile(join(project, 'main.js'), PROGRAM)
    const output = await execute(node, ['main.js'], project, { timeout: deadline(60_000) })
    expect(output.split('\n')[0]).toBe('process,thread,pipe')
    expect(output).toMatch(/^greenroom_topic_.*delivered.* 3$/m)
  },
)
