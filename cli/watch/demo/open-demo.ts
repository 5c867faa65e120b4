import { getConsoleLog, observeMesh, openNursery, type Portal, sleep } from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { MeshView } from '../../kit/mesh/mesh-view.ts'
import { play, prompt, recall, say } from './play.ts'

const LINES = ['to be', 'or not to be', 'that is', 'the question', 'whether it is nobler']
/** Lifetime of each short-lived root, in milliseconds. */
const UNDERSTUDY_MS = 7_000

/** Displays the mesh's name as `demo`. */
class DemoView extends MeshView {
  override get mesh(): string {
    return 'demo'
  }
}

/** Starts the demo mesh and connects to it. */
export async function openDemo(): Promise<MeshView> {
  const connect = await startDemo()
  return await connect()
}

/** Starts a busy demo mesh, which runs until this process exits. Returns a function that connects to it. */
export async function startDemo(): Promise<() => Promise<MeshView>> {
  const mesh = await openTestMesh()
  const roots: TestActor[] = []
  for (const name of ['globe', 'rose', 'swan'])
    roots.push(await mesh.startActor(name, { modules: [play], tags: [`house=${name}`], version: '1.0.0' }))
  const [globe, rose, swan] = roots as [TestActor, TestActor, TestActor]
  const parts = [
    globe.act(async () => await company(['hamlet', 'ophelia', 'horatio', 'gertrude'], rose.portal)),
    rose.act(async () => await company(['romeo', 'juliet', 'nurse'], swan.portal)),
    swan.act(async () => await company(['puck', 'oberon'], globe.portal)),
    understudies(mesh),
  ]
  // Stopping an actor from the dashboard may fail its whole tree, which the demo should show.
  for (const part of parts) part.catch(() => {})
  return async () => {
    const observer = await mesh.act(async () => await observeMesh())
    return new DemoView(observer, await observer.snapshot({ limit: 0 }), await observer.members())
  }
}

/** Starts supervised actors, and keeps calling them and another root. */
async function company(names: readonly string[], elsewhere: Portal): Promise<void> {
  const log = getConsoleLog('info')
  await openNursery(
    async (nursery) => {
      const cast = []
      for (const name of names) cast.push(await nursery.startActor(name, { modules: [play], restart: 'transient' }))
      for (const [i, actor] of cast.entries()) {
        nursery.start(async () => await talk(actor, i))
        nursery.start(async () => await listen(actor, 20 + 30 * i))
      }
      for (let line = 0; ; line++) {
        await sleep(40)
        await elsewhere.run(say, LINES[line % LINES.length]!)
        if (line % 50 === 0) log.info(`scene ${line / 50 + 1} begins`)
      }
    },
    { strategy: 'one-for-one', maxRestarts: 1_000 },
  )
}

async function talk(actor: Portal, pace: number): Promise<void> {
  for (let words = 1; ; words++) {
    await sleep(10 + 15 * pace)
    await Promise.allSettled([actor.run(say, LINES[words % LINES.length]!), actor.run(recall, words)])
  }
}

/** Consumes a stream slowly, to show backpressure. */
async function listen(actor: Portal, everyMs: number): Promise<void> {
  for (;;) {
    let heard = 0
    try {
      for await (const line of actor.run(prompt, 5)) {
        await sleep(everyMs + line.length)
        if (++heard === 200) break
      }
    } catch {
      // The actor is restarting.
    }
    await sleep(500)
  }
}

/** Starts short-lived roots. Every second one crashes instead of leaving. */
async function understudies(mesh: TestMesh): Promise<never> {
  for (let number = 1; ; number++) {
    const actor = await mesh.startActor(`understudy-${number}`, { modules: [play], tags: ['understudy'] })
    await sleep(UNDERSTUDY_MS)
    await (number % 2 === 0 ? actor.die() : actor.leave())
  }
}
