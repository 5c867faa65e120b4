import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import type { Update } from '../../../../cli/kit/routes/messages.ts'
import { eventually } from '../../../support/eventually.ts'

interface Live extends Disposable {
  readonly updates: readonly Update[]
  /** Waits for an update, past or to come, for which `pick` returns something. */
  next<T>(pick: (update: Update) => T): Promise<NonNullable<T>>
  focus(actor: string | undefined, gossip?: boolean): Promise<void>
}

/** Sends the requests of a page to the dashboard at a printed address. Unlike `fetch`, it can set any header. */
export class Client {
  readonly #url: URL

  constructor(url: string) {
    this.#url = new URL(url)
  }

  /** @param route such as `POST /act` */
  async send(
    route: string,
    body?: object | string,
    headers: Record<string, string> = {},
  ): Promise<{ status: number | undefined; headers: IncomingMessage['headers']; text: string }> {
    const response = await this.#open(route, typeof body === 'object' ? JSON.stringify(body) : body, headers)
    return { status: response.statusCode, headers: response.headers, text: await text(response) }
  }

  async live(): Promise<Live> {
    const response = await this.#open('GET /live', undefined, {})
    const updates: Update[] = []
    createInterface({ input: response })
      .on('line', (line) => updates.push(JSON.parse(line) as Update))
      .on('error', () => {})
    const next: Live['next'] = async (pick) =>
      (await eventually(String(pick), () => updates.map(pick).find(Boolean), 15_000))!
    const { page } = await next(({ hello }) => hello)
    return {
      updates,
      next,
      focus: async (actor, gossip) => {
        await this.send('POST /focus', { page, actor, visible: [], gossip })
      },
      [Symbol.dispose]: () => void response.destroy(),
    }
  }

  async #open(route: string, body: string | undefined, headers: Record<string, string>): Promise<IncomingMessage> {
    const [method, path] = route.split(' ')
    const authorization = this.#url.hash.replace('#token=', 'Bearer ')
    const sent = request(this.#url, { method, path, agent: false, headers: { authorization, ...headers } }).end(body)
    return ((await once(sent, 'response')) as [IncomingMessage])[0]
  }
}

export function addressIn(line: string): string {
  return /http:\S+#token=\w+/.exec(line)![0]
}
