// Finds the password, and holds the server to the login methods that the URL allows.
import { statSync } from 'node:fs'
import type Pg from 'pg'
import { CORRECT_LOGIN, Fault } from './errors.ts'
import { type Environment, type Parameters, readIfPresent, userFile } from './parameters.ts'

const METHODS = ['none', 'password', 'md5', 'scram-sha-256', 'gss', 'sspi', 'oauth']
/** A line of the password file: host, port, database, user and password. A backslash escapes the next character. */
const PASSWORD_LINE = new RegExp(`^${String.raw`((?:\\.|[^:\\])*):`.repeat(4)}(.+)`)

export interface LoginSettings {
  readonly user: string
  readonly database: string
  readonly password: string | undefined
  readonly passwordFile: string
  /** The methods that the server may ask for. */
  readonly methods: readonly string[]
  readonly channelBinding: 'disable' | 'prefer' | 'require'
}

/** @throws Fault */
export function readLoginSettings(
  parameters: Parameters,
  env: Environment,
  { user, database, canBind }: { readonly user: string; readonly database: string; readonly canBind: boolean },
): LoginSettings {
  // `pg` cannot bind to every kind of certificate, so it tries only when it is asked to.
  const channelBinding = parameters.oneOf('channel_binding', ['disable', 'prefer', 'require']) ?? 'disable'
  return {
    user,
    database,
    password: parameters.get('password'),
    passwordFile: parameters.get('passfile') ?? userFile(env, '.pgpass', 'pgpass.conf'),
    methods: readMethods(parameters),
    // Without binding, `readTlsSettings` verifies the certificate instead.
    channelBinding: canBind ? channelBinding : 'disable',
  }
}

function readMethods(parameters: Parameters): string[] {
  const listed = parameters.get('require_auth')?.split(',') ?? METHODS
  if (listed.every((method) => METHODS.includes(method))) return listed
  if (listed.every((method) => method.startsWith('!') && METHODS.includes(method.slice(1))))
    return METHODS.filter((method) => !listed.includes(`!${method}`))
  throw parameters.invalid('require_auth', 'list some of none, password, md5 and scram-sha-256, or put ! before each')
}

/** One login to one server. */
export class Login {
  readonly #settings: LoginSettings
  readonly #hostNames: readonly string[]
  readonly #port: number
  /** Whether `pg` should bind the login to the TLS certificate. */
  readonly bindsChannel: boolean
  #method = 'none'
  #isBound = false
  #isProvingItself = false

  /** @param hostNames the names under which the password file may list the server */
  constructor(settings: LoginSettings, hostNames: readonly string[], port: number, isEncrypted: boolean) {
    this.#settings = settings
    this.#hostNames = hostNames
    this.#port = port
    this.bindsChannel = isEncrypted && settings.channelBinding !== 'disable'
  }

  /** Notes what the server asks for. Call it before `connect`, so that this comes before `pg` answers. */
  watch({ connection }: Pg.Client): void {
    connection.on('authenticationCleartextPassword', () => this.#asked('password', []))
    connection.on('authenticationMD5Password', () => this.#asked('md5', []))
    connection.on('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) => {
      this.#asked('scram-sha-256', mechanisms)
      this.#isProvingItself = true
    })
    connection.on('authenticationSASLFinal', () => {
      this.#isProvingItself = false
    })
  }

  /** The answer to the server's request. @throws Fault */
  password(): string {
    this.#checkMethod()
    return this.#settings.password ?? this.#passwordFromFile()
  }

  /** Checks a login that has succeeded, since a server may let the client in without asking. @throws Fault */
  checkCompleted(): void {
    this.#checkMethod()
    if (this.#isProvingItself)
      throw new Fault('the server did not prove that it knows the password', 'check the host in the URL')
  }

  #asked(method: string, mechanisms: readonly string[]): void {
    this.#method = method
    this.#isBound = this.bindsChannel && mechanisms.includes('SCRAM-SHA-256-PLUS')
  }

  #checkMethod(): void {
    if (!this.#settings.methods.includes(this.#method))
      throw new Fault(`the server's login method is ${this.#method}`, 'correct require_auth in the URL, or pg_hba.conf')
    if (this.#settings.channelBinding === 'require' && !this.#isBound)
      throw new Fault(
        'the server offers no channel binding',
        'give it TLS and scram-sha-256, or remove channel_binding=require from the URL',
      )
  }

  /** Reads the file for each login, so that a password can change while replicas run. */
  #passwordFromFile(): string {
    const { passwordFile, database, user } = this.#settings
    const missing = (why: string, cure: string): Fault => new Fault(`the server asks for a password, and ${why}`, cure)
    const text = readIfPresent(passwordFile)
    if (text !== undefined && process.platform !== 'win32' && (statSync(passwordFile).mode & 0o077) !== 0)
      throw missing(`others have access to ${passwordFile}`, 'give that file the mode 600')
    const wanted = [this.#hostNames, [String(this.#port)], [database], [user]]
    for (const line of text?.split(/\r?\n/) ?? []) {
      const fields = PASSWORD_LINE.exec(line)?.slice(1)
      if (fields === undefined) continue
      if (wanted.every((names, at) => fields[at] === '*' || names.includes(withoutEscapes(fields[at]!))))
        return withoutEscapes(fields[4]!)
    }
    throw missing('none is given', CORRECT_LOGIN)
  }
}

function withoutEscapes(field: string): string {
  return field.replaceAll(/\\([:\\])/g, '$1')
}
