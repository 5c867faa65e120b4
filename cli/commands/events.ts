import type { MeshEvent } from '../../observe.ts'
import { RECALLED_MS } from '../../features/observer/follow-mesh.ts'
import { filterByIdEnd, includesName } from '../../node/input/names.ts'
import { isRef } from '../../nursery/events/observed.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { MIN_ID_CHARACTERS, possibleNames, splitNames } from '../kit/mesh/find-one.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { InstanceHosts } from '../kit/model/instance-hosts.ts'
import { showEvent } from '../kit/output/show-event.ts'
import { showTime } from '../kit/output/text.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default number of past events. */
const RECENT_EVENTS = 50
/** Maximum number of past events. */
const MAX_RECENT_EVENTS = 1_000

/** Prints past mesh events, and new ones with `--follow`. Returns the exit code. */
export async function events(typed: readonly string[], options: InspectOptions['events']): Promise<number> {
  const { recent = RECENT_EVENTS, follow = false, type, timeout } = options
  return await withMesh(options, async (meshView, output) => {
    const names = meshView.members().map(({ name }) => name)
    const given = splitNames(typed, names)
    // Keep a name that matches no live actor: the user may want to know why it is gone.
    const gone = given.filter((one) => !includesName(names, one) && isGone(meshView, one, follow))
    const live = given
      .filter((one) => !gone.includes(one))
      .map((one) => (includesName(names, one) ? one : meshView.member(one).id))
    const found = [...live, ...possibleNames(gone), ...(await idsOfGone(meshView, gone, timeout))]
    // The name of an actor that is gone may have a comma.
    const actors = [...found, ...typed.filter((one) => !given.includes(one))]
    // The type filter is applied here, so fetch the whole history.
    const asked = follow || type === undefined ? recent : MAX_RECENT_EVENTS
    const all = meshView.observer.events({
      recent: asked,
      follow,
      ...(given.length === 0 ? {} : { actors }),
      timeoutMs: timeout ?? Math.max(RECALLED_MS, meshView.replyMs),
    })
    const isWanted = (event: MeshEvent): boolean => type === undefined || type.includes(event.type)
    const sentences = new Sentences(meshView, timeout)
    const print = async (event: MeshEvent): Promise<void> => {
      if (isWanted(event))
        await (output.json ? output.item(event) : output.line(`${showTime(event.at)} ${await sentences.of(event)}`))
      // Even with --type, say which root's events are missing.
      else if (event.type === 'silent' && !output.json) output.note(await sentences.of(event))
    }
    if (follow) {
      for await (const event of all) {
        sentences.instances.takeEvent(event)
        await print(event)
      }
      return EXIT.done
    }
    const past = await Array.fromAsync(all)
    for (const event of past) sentences.instances.takeEvent(event)
    // Gaps do not count towards --recent.
    const gaps = past.filter((event) => event.type === 'silent')
    const known = past.filter((event) => event.type !== 'silent' && isWanted(event))
    const isRefused = known.length === 0 && gaps.some(({ refused }) => refused === true)
    // The name may be mistyped. The lookup then throws an error that lists candidates.
    if (known.length === 0 && !isRefused) for (const one of given) if (!includesName(names, one)) meshView.member(one)
    if (known.length === 0 && !gaps.some(isWanted) && !output.json) output.note('no recent event matches')
    for (const event of [...known.slice(Math.max(0, known.length - recent)), ...gaps]) await print(event)
    return isRefused ? EXIT.failed : EXIT.done
  })
}

/** Words events, and names each instance with its host. */
class Sentences {
  readonly instances = new InstanceHosts()
  readonly #meshView: MeshView
  readonly #timeoutMs: number | undefined
  #hasReadPast = false

  constructor(meshView: MeshView, timeoutMs: number | undefined) {
    this.#meshView = meshView
    this.#timeoutMs = timeoutMs
    this.instances.takeMembers(meshView.members())
  }

  async of(event: MeshEvent): Promise<string> {
    // Only the `up` and `down` of an ended instance name its host, and a filter or --recent may have left those out.
    if (!this.#hasReadPast && this.instances.lacksRootOf(event)) {
      this.#hasReadPast = true
      for (const past of await readPast(this.#meshView, this.#timeoutMs)) this.instances.takeEvent(past)
    }
    return showEvent(this.instances.withHosts(event))
  }
}

async function readPast({ observer }: MeshView, timeoutMs: number | undefined): Promise<MeshEvent[]> {
  const request = { recent: MAX_RECENT_EVENTS, follow: false, ...(timeoutMs === undefined ? {} : { timeoutMs }) }
  return await Array.fromAsync(observer.events(request))
}

/** Completes the id suffixes of actors that have ended, from the events that name them. */
async function idsOfGone(meshView: MeshView, gone: readonly string[], timeoutMs?: number): Promise<string[]> {
  if (gone.length === 0) return []
  const past = await readPast(meshView, timeoutMs)
  const named = past.flatMap((event) => Object.values(event).filter(isRef))
  return [...new Set(gone.flatMap((one) => filterByIdEnd(named, one, MIN_ID_CHARACTERS)).map(({ id }) => id))]
}

function isGone(meshView: MeshView, given: string, follow: boolean): boolean {
  if (follow) return false
  try {
    meshView.member(given)
    return false
  } catch (error) {
    if (error instanceof CommandError && error.code === 'NO_SUCH_ACTOR') return true
    throw error
  }
}
