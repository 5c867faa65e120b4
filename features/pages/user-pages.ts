import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { UserScope } from '../../rpc/access/users.ts'
import { WindowBudget } from '../../rpc/flow/window-budget.ts'
import { USERS_GATEWAY } from '../../rpc/guest/guest-protocol.ts'
import { Stats } from '../../rpc/stats/stats.ts'
import type { SharedByGuests } from '../gateway/guest-connection.ts'
import { GuestQuota, type QuotaLimits } from '../gateway/guest-quota.ts'
import { GuestView } from '../gateway/guest-view.ts'
import { MAX_GATEWAY_CONNECTIONS } from '../gateway/limits.ts'
import { errorScreen } from '../gateway/screen-errors.ts'
import { Upstreams } from '../gateway/upstream.ts'
import { InputTurns } from './input-turns.ts'
import { LoginCheck } from './login-check.ts'
import { type Login, LoginAccess } from './login.ts'
import type { PageSettings } from './page-options.ts'
import { PageSocket } from './page-socket.ts'
import { UserPage, type UserSession } from './user-page.ts'

/** The share of an instance's heap for the values of one user. @limit Internal */
const USER_HEAP_SHARE = 0.05

class UserQuota extends GuestQuota<UserPage> {
  readonly input = new InputTurns()
}

/** The pages of one gateway, and the limits of their users. */
export class UserPages {
  readonly all = new Set<UserPage>()
  readonly #runtime: ActorRuntime
  readonly #settings: PageSettings
  readonly #limits: QuotaLimits
  readonly #upstreams: Upstreams
  readonly #shared: SharedByGuests = { budget: new WindowBudget(), stats: new Stats() }
  /** By user. */
  readonly #quotas = new Map<string, UserQuota>()
  /** The users whose last page has gone. A reconnect must not reset their limits. */
  readonly #absent = new Set<string>()

  constructor(runtime: ActorRuntime, settings: PageSettings) {
    this.#runtime = runtime
    this.#settings = settings
    this.#limits = {
      ...settings,
      heapShare: USER_HEAP_SHARE,
      ofCalls: ['USER_CALLS', "for this user: end some first, or raise 'maxCalls' of acceptPages"],
      ofWatches: ['USER_WATCHES', "for this user: end some first, or raise 'maxWatches' of acceptPages"],
    }
    this.#upstreams = new Upstreams(runtime)
  }

  of(user: string): UserPage[] {
    return [...(this.#quotas.get(user)?.connections ?? [])]
  }

  /** @throws GreenroomError `GATEWAY_BUSY` */
  requireRoom(user: string): void {
    const { maxConnections } = this.#settings
    if (this.all.size >= MAX_GATEWAY_CONNECTIONS)
      throw new GreenroomError('GATEWAY_BUSY', `the service's instance has ${MAX_GATEWAY_CONNECTIONS} pages: try later`)
    if ((this.#quotas.get(user)?.connections.size ?? 0) >= maxConnections)
      throw new GreenroomError(
        'GATEWAY_BUSY',
        `this user has ${maxConnections} pages open: close one, or raise 'maxConnections' of acceptPages`,
      )
  }

  add(websocket: WebSocket, tcpSocket: Socket, login: Login, logInAgain: () => Promise<Login>): void {
    const { user } = login
    const quota = this.#quotas.getOrInsertComputed(user, () => new UserQuota(`user ${user}`, this.#limits))
    const socket = new PageSocket(websocket, tcpSocket, quota.input)
    const check = login.expires === Infinity ? new LoginCheck(login, logInAgain) : undefined
    const page = new UserPage(socket, this.#sessionOf(login, quota), this.#shared, login.expires, check)
    this.#absent.delete(user)
    this.all.add(page)
    quota.connections.add(page)
    socket.addEventListener('close', () => {
      this.all.delete(page)
      quota.connections.delete(page)
      if (quota.connections.size === 0) this.#absent.add(user)
    })
  }

  forgetAbsentUsers(): void {
    for (const user of this.#absent) {
      if (!this.#quotas.get(user)!.isIdle) continue
      this.#quotas.delete(user)
      this.#absent.delete(user)
    }
  }

  #sessionOf(login: Login, quota: GuestQuota): UserSession {
    const runtime = this.#runtime
    const account = new LoginAccess(login, quota, this.#settings.showError)
    return {
      runtime,
      // All that the page asks for runs in this scope, so no call can leave without its user.
      scope: new UserScope(runtime.scope, login.user, errorScreen(account)),
      gateway: USERS_GATEWAY,
      guest: { name: quota.id, id: quota.id },
      account,
      view: new GuestView(runtime.discovery, account),
      upstreams: this.#upstreams,
      services: new WeakSet(),
      commits: { count: 0 },
    }
  }
}
