import { expect, onTestFinished, test, vi } from 'vitest'
import { entity, expose, waitForActor, workflow } from '../../../index.ts'
import { serve } from './support.ts'

/** Declares what one copy of a module would. Each of its functions returns the copy's name. */
function load(copy: string) {
  const meta = { url: import.meta.url }
  const ofFunction = (): string => copy
  const ofEntity = (): string => copy
  const runs = workflow(meta, 'copied-flow', (flow) => flow.step('name', () => copy))
  const rows = entity(meta, 'copied-kind', { ofEntity }, { initial: () => ({}) })
  async function askAll(): Promise<unknown[]> {
    const replica = await waitForActor('a')
    await runs.get(copy).start()
    return [await replica.run(ofFunction), await rows.get(copy).run(ofEntity), await runs.get(copy).result()]
  }
  return { modules: [expose(meta, { ofFunction }, 'copied-functions'), runs, rows], askAll }
}

function setMode(mode: string | undefined): void {
  vi.stubEnv('NODE_ENV', mode)
  onTestFinished(() => void vi.unstubAllEnvs())
}

test('in production the copy in modules is served, whenever the others load', async () => {
  setMode('production')
  const [before, server, between] = [load('before'), load('server'), load('between')]
  const { act, log } = await serve(server.modules)
  for (const copy of [before, between, load('after')])
    expect(await act(copy.askAll)).toEqual(['server', 'server', 'server'])
  // Only plain functions may belong to another object of the same copy.
  expect(log.join().match(/copied-\w+' was exposed again|copied-/g)).toEqual(["copied-functions' was exposed again"])
})

test('in production another copy can be served after the first actor has stopped', async () => {
  setMode('production')
  const { mesh, replicas } = await serve(load('first').modules)
  const second = load('second')
  await replicas[0]!.leave()
  const successor = await mesh.startActor('a', { modules: second.modules })
  expect(await successor.act(second.askAll)).toEqual(['second', 'second', 'second'])
})

test.each(['development', undefined])('with NODE_ENV %s a new copy takes over, and the log names it', async (mode) => {
  setMode(mode)
  const server = load('server')
  const { act, log } = await serve(server.modules)
  load('edited')
  expect(await act(server.askAll)).toEqual(['edited', 'edited', 'edited'])
  expect(log.join().match(/copied-\w+/g)).toEqual(['copied-flow', 'copied-kind', 'copied-functions'])
})
