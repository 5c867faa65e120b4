import type { IncomingMessage, ServerResponse } from 'node:http'
import { cancelScope, failAfter } from '../../index.ts'
import type { LogLevel } from '../../observe.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { type MeshView, openMeshView } from '../kit/mesh/mesh-view.ts'
import { explainEnd } from './explain-end.ts'
import { HttpError } from '../kit/routes/guard.ts'
import { PageFeed } from './page-feed.ts'
import type { ActRequest, Focus, TimelineQuery } from '../kit/routes/messages.ts'
import { PageStream } from './page-stream.ts'
import { ACT, FOCUS, readBody, TIMELINE, WHY } from '../kit/routes/read-request.ts'
import { readTimeline } from './read-timeline.ts'
import { DRAIN_WAIT_MS, END_MS } from '../kit/mesh/act-timeouts.ts'
import { visible } from '../kit/output/text.ts'
import { FEATURE_ROUTES } from '../feature-views/features.ts'

/** Pages visible at once. @limit Internal */
export const MAX_DASHBOARD_PAGES = 32
/** Concurrent history queries and actions. @limit Internal */
const MAX_DASHBOARD_TASKS = 16
/** Milliseconds that a history query may take. @limit Internal */
const DASHBOARD_QUERY_MS = 60_000

export interface DashboardOptions {
  readonly mesh: string
  /** Whether pages may change anything, such as stop actors. */
  readonly act: boolean
  /** Milliseconds between two polls. */
  readonly intervalMs: number
  /** Connects to a mesh that has no files on this machine, and so no history. Default: by the name of the mesh. */
  readonly connect?: (() => Promise<MeshView>) | undefined
}

/** Answers the requests that have passed the guard. None of them takes a URL, a path or a module. */
export class Routes {
  readonly #options: DashboardOptions
  readonly #pages = new Map<string, PageStream>()
  #feed: PageFeed | undefined
  #tasks = 0

  constructor(options: DashboardOptions) {
    this.#options = options
  }

  /** Returns the JSON to send, unless it has streamed the response. @throws HttpError */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { mesh, connect } = this.#options
    const stored = connect === undefined ? mesh : undefined
    switch (`${request.method} ${request.url}`) {
      case 'GET /live':
        return await this.#stream(response)
      case 'POST /focus': {
        const focus = await readBody<Focus>(request, FOCUS, 'page', 'visible')
        return this.#pages.get(focus.page)?.focusOn(focus)
      }
      case 'POST /history': {
        const query = await readBody<TimelineQuery>(request, TIMELINE)
        return await this.#query(
          response,
          async () => await readTimeline(stored, this.#feed?.events() ?? [], query, this.#feed?.model.instances),
        )
      }
      case 'POST /why': {
        const { actor } = await readBody<{ actor: string }>(request, WHY, 'actor')
        return await this.#query(response, async () => {
          const feed = this.#feed
          const why = await explainEnd(stored, feed?.events() ?? [], actor, feed?.model.instances)
          if (why.state !== 'absent' || feed === undefined) return why
          // Just after a page has opened, the feed still lacks the past events.
          return await explainEnd(undefined, await feed.readPast(), actor)
        })
      }
      case 'POST /act': {
        this.#checkMayAct()
        const act = await readBody<ActRequest>(request, ACT, 'act', 'actor')
        return await this.#act(async (meshView) => ({ message: await performAct(meshView, act) }))
      }
      default:
        return await this.#answerForFeature(request, response)
    }
  }

  async #answerForFeature(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const route = FEATURE_ROUTES.find(({ path }) => request.method === 'POST' && request.url === path)
    if (route === undefined) throw new HttpError(404, 'there is no such route')
    if (route.isAct) {
      this.#checkMayAct()
      return await this.#act(async (meshView) => await route.answer(meshView, request))
    }
    const meshView = this.#feed?.meshView
    if (meshView === undefined) throw new HttpError(503, 'the dashboard is not connected to the mesh: try again later')
    return await this.#query(response, async () => await route.answer(meshView, request))
  }

  #checkMayAct(): void {
    if (!this.#options.act) throw new HttpError(403, 'this dashboard is read-only: start it with --act')
  }

  /** The first page starts the feed, and the last one stops it. */
  async #stream(response: ServerResponse): Promise<void> {
    if (this.#pages.size >= MAX_DASHBOARD_PAGES)
      throw new HttpError(503, `${MAX_DASHBOARD_PAGES} pages are open already: close one`)
    const { mesh, act, intervalMs } = this.#options
    this.#feed ??= new PageFeed(async () => await this.#connect(), intervalMs, this.#pages)
    const feed = this.#feed
    const page = new PageStream(feed, response)
    this.#pages.set(page.id, page)
    try {
      await whileOpen(response, async () => await page.run(mesh, act))
    } finally {
      this.#pages.delete(page.id)
      if (this.#pages.size === 0) {
        this.#feed = undefined
        await feed.stop()
      }
    }
  }

  /** An act has its own connection, so that it goes on when its page is hidden. */
  async #act(perform: (meshView: MeshView) => Promise<unknown>): Promise<unknown> {
    return await this.#task(async () => {
      await using meshView = await this.#connect()
      return await perform(meshView)
    })
  }

  async #query(response: ServerResponse, read: () => Promise<unknown>): Promise<unknown> {
    return await this.#task(() => whileOpen(response, () => failAfter(DASHBOARD_QUERY_MS, read)))
  }

  async #task(body: () => Promise<unknown>): Promise<unknown> {
    if (this.#tasks >= MAX_DASHBOARD_TASKS)
      throw new HttpError(503, `${MAX_DASHBOARD_TASKS} queries and acts are running: try again later`)
    this.#tasks += 1
    try {
      return await body()
    } finally {
      this.#tasks -= 1
    }
  }

  /** Not cancellable, because a cancelled attempt would leave its observer connected. */
  async #connect(): Promise<MeshView> {
    const { mesh, connect = async () => await openMeshView(mesh) } = this.#options
    return await outsideScopes(connect)
  }
}

/** Cancels the body when the browser closes the request. */
async function whileOpen(response: ServerResponse, body: () => Promise<unknown>): Promise<unknown> {
  const { value } = await cancelScope(async (scope) => {
    response.once('close', () => scope.cancel('the page has closed'))
    return response.destroyed ? undefined : await body()
  })
  return value
}

/** Carries out an act and describes the result. The mesh records it with the name of the user who runs the server. */
async function performAct(meshView: MeshView, { act, actor, reason, level }: ActRequest): Promise<string> {
  const { observer } = meshView
  const member = meshView.members().find(({ id }) => id === actor)
  if (member === undefined) throw notInMesh()
  const name = visible(member.name)
  if (act === 'level') {
    if (level === undefined) throw new HttpError(400, "the request lacks 'level'")
    const [outcome] = await observer.setLogLevel(level as LogLevel, { where: ({ id }) => id === actor })
    if (outcome === undefined) throw notInMesh()
    if (outcome.why !== undefined) throw new HttpError(502, `${name} did not answer: ${outcome.why}`)
    return `The log level of ${name} and its descendants is ${level}`
  }
  const why = { reason: reason || 'requested in the dashboard' }
  if (act === 'drain') {
    const { complete } = await failAfter(DRAIN_WAIT_MS, async () => await observer.drain(member, why))
    if (!complete) throw new HttpError(504, `${name} is stopping, but not all its calls had finished`)
    return `${name} has finished its calls and is stopping`
  }
  await failAfter(END_MS, async () => await observer[act](member, why))
  return `${name} was ${act === 'kill' ? 'killed' : 'asked to stop'}`
}

function notInMesh(): HttpError {
  return new HttpError(404, 'that actor is not in the mesh: it may have ended')
}
