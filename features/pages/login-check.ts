import { isDeepStrictEqual } from 'node:util'
import type { GreenroomError } from '../../node/errors/errors.ts'
import type { Login } from './login.ts'

/** A login without `expires` is checked again at this age, and this long after a check that has failed. @limit Internal, with LOGIN_RETRY_MS */
const LOGIN_CHECK_MS = 4 * 60_000
const LOGIN_RETRY_MS = 10_000

/** Asks `authenticate` again for a page that stays connected. */
export class LoginCheck {
  /** Whether it has refused the page, or has answered with another login. */
  isRefused = false
  /** Since it last accepted the page. A suspend counts, and a clock that is set back does not delay it. */
  ageMs = 0
  readonly #login: Login
  readonly #logIn: () => Promise<Login>
  #dueMs = LOGIN_CHECK_MS
  #tickedAt = Date.now()

  constructor(login: Login, logIn: () => Promise<Login>) {
    this.#login = login
    this.#logIn = logIn
  }

  tick(now: number, passedMs: number): void {
    this.ageMs += Math.max(passedMs, now - this.#tickedAt)
    this.#tickedAt = now
    if (this.ageMs >= this.#dueMs) void this.#ask()
  }

  async #ask(): Promise<void> {
    this.#dueMs = Infinity
    try {
      const logins = [this.#login, await this.#logIn()].map((login) => ({ ...login, can: new Set(login.can) }))
      this.isRefused = !isDeepStrictEqual(logins[0], logins[1])
      if (this.isRefused) return
      this.ageMs = 0
      this.#dueMs = LOGIN_CHECK_MS
    } catch (error) {
      // `logIn` has logged any other failure.
      if ((error as GreenroomError).code === 'LOGIN_REFUSED') this.isRefused = true
      else this.#dueMs = this.ageMs + LOGIN_RETRY_MS
    }
  }
}
