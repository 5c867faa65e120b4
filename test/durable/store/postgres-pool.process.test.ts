import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, statSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { openPool, type Pool } from '../../../durable/store/postgres/pool.ts'
import { outwardIps } from '../../../node/network/connections/local-interfaces.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { type Postgres, startPostgres, whyNoPgBouncer, whyNoPostgres } from '../../support/postgres.ts'

const PASSWORD = 'open-sesame'
const IS_ENCRYPTED = 'select ssl::text from pg_stat_ssl where pid = pg_backend_pid()'
const SLOW_PID = 'select pg_backend_pid() pid, pg_sleep(0.02)'
const SESSION = "select count(*), current_setting('enable_seqscan') scans from pg_prepared_statements"

function poolOf(url: string): Pool {
  const pool = openPool(url, [])
  onTestFinished(async () => await pool[Symbol.asyncDispose]())
  return pool
}

/** Writes a self-signed certificate for 127.0.0.1, and its key. Returns their path without the extension. */
function certify({ folder }: Postgres, name: string): string {
  const path = join(folder, name)
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=127.0.0.1'.split(' ')
  execFileSync('openssl', [...request, '-keyout', `${path}.key`, '-out', `${path}.crt`], { stdio: 'pipe' })
  const { uid, gid } = statSync(folder)
  chownSync(`${path}.key`, uid, gid)
  chmodSync(`${path}.key`, 0o600)
  return path
}

/** Forwards a port of one of this machine's addresses to a server on loopback. */
async function forward(host: string, port: number): Promise<Server> {
  const cable = createServer((near) => pipeline(near, connect(port, '127.0.0.1'), near, () => {}))
  await once(cable.listen(0, host), 'listening')
  return cable
}

describe.skipIf(whyNoPostgres())('a pool of PostgreSQL connections', () => {
  let server: Postgres
  let plain: Postgres
  const active = async (): Promise<Record<string, unknown>[]> =>
    await server.sql("select pid, wait_event from pg_stat_activity where usename = 'greenroom' and state = 'active'")

  beforeAll(async () => {
    server = await startPostgres({ password: PASSWORD, fsync: false })
    plain = await server.startStandby()
    const own = certify(server, 'own')
    certify(server, 'other')
    await server.configure('ssl_cert_file', `${own}.crt`)
    await server.configure('ssl_key_file', `${own}.key`)
    await server.configure('ssl', 'on')
    await eventually('TLS is on', async () => (await server.sql('show ssl'))[0]!['ssl'] === 'on')
  })
  afterAll(async () => {
    await plain[Symbol.asyncDispose]()
    await server[Symbol.asyncDispose]()
  })

  it.each([
    ['', 'true'],
    ['sslmode=disable', 'false'],
    ['sslmode=allow', 'false'],
    ['sslmode=require&channel_binding=require', 'true'],
    ['sslmode=no-verify&sslrootcert=DIR/other.crt', 'true'],
    ['sslmode=prefer&sslrootcert=DIR/other.crt', 'false'],
    ['sslmode=verify-full&sslrootcert=DIR/own.crt', 'true'],
    ['sslmode=verify-ca&sslrootcert=DIR/own.crt&host=other.test&hostaddr=127.0.0.1', 'true'],
    ['sslmode=require&host=DIR', 'false'],
  ])('connects with ?%s, and TLS is %s', async (query, ssl) => {
    const pool = poolOf(`${server.url}?${query.replace('DIR', server.folder)}`)
    expect(await pool.query(IS_ENCRYPTED)).toEqual([{ ssl }])
  })

  it.each([
    ['sslmode=verify-full', 'sslrootcert'],
    ['sslmode=require&sslrootcert=DIR/other.crt', 'sslrootcert'],
    ['sslmode=verify-full&sslrootcert=DIR/own.crt&host=other.test&hostaddr=127.0.0.1', 'use a host name'],
    ['sslmode=disable&channel_binding=require', 'no channel binding'],
    ['require_auth=md5', 'require_auth'],
  ])('refuses the server with ?%s', async (query, cure) => {
    const error = await failureOf(poolOf(`${server.url}?${query.replace('DIR', server.folder)}`).query('select'))
    expect(error).toMatchObject({ isTransient: false, message: expect.stringContaining(cure) as unknown })
  })

  it('falls back to plain text only if sslmode allows it', async () => {
    expect(await poolOf(plain.url).query(IS_ENCRYPTED)).toEqual([{ ssl: 'false' }])
    await expect(poolOf(`${plain.url}?sslmode=require`).query('select')).rejects.toThrow('does not support TLS')
  })

  it.skipIf(outwardIps().length === 0)(
    'needs TLS at an address that is not loopback, unless the user says otherwise',
    async () => {
      const [host] = outwardIps()
      await using toPlain = await forward(host!, plain.port)
      await using toTls = await forward(host!, server.port)
      const urlOf = (cable: Server, query = ''): string =>
        `${server.url}?host=${host}&port=${(cable.address() as AddressInfo).port}${query}`
      const error = await failureOf(poolOf(urlOf(toPlain)).query('select'))
      expect(error).toMatchObject({
        isTransient: false,
        message: expect.stringContaining('sslmode=disable') as unknown,
      })
      for (const [url, ssl] of [
        [urlOf(toTls), 'true'],
        [urlOf(toPlain, '&sslmode=disable'), 'false'],
        [urlOf(toPlain, '&sslmode=prefer'), 'false'],
      ] as const) {
        await using pool = openPool(url, [])
        expect(await pool.query(IS_ENCRYPTED)).toEqual([{ ssl }])
      }
    },
  )

  it('reads the password file', async () => {
    const file = join(server.folder, 'pgpass')
    writeFileSync(file, `other:*:*:*:wrong\n127.0.0.1:*:greenroom:*:${PASSWORD}\n`, { mode: 0o600 })
    expect(await poolOf(`${server.url.replace(`:${PASSWORD}`, '')}?passfile=${file}`).query('select')).toHaveLength(1)
  })

  it('prefers the host that accepts writes, and takes a read-only one for a passing state', async () => {
    const both = `${server.url}?host=127.0.0.1,127.0.0.1&port=${plain.port},${server.port}`
    const port = 'select inet_server_port() port'
    expect(await poolOf(both).query(port)).toEqual([{ port: server.port }])
    const pool = poolOf(`${both}&target_session_attrs=any`)
    const before = await pool.query('select pg_backend_pid()')
    for (const text of ['create table t ()', 'select pg_current_wal_lsn()'])
      expect(await failureOf(pool.query(text))).toMatchObject({ isTransient: true })
    expect(await pool.query('select pg_backend_pid()')).not.toEqual(before)
  })

  it.for(['directly', 'behind PgBouncer'])('ends abandoned statements on the server, %s', async (way, { skip }) => {
    skip(way !== 'directly' && whyNoPgBouncer() !== undefined)
    const url = way === 'directly' ? server.url : (await server.startPgBouncer())(server.url)
    const pool = poolOf(`${url}?query_timeout=500`)
    const sleep = async (): Promise<unknown> => await failureOf(pool.query('select pg_sleep($1)', [600]))
    for (const error of await Promise.all(Array.from({ length: 8 }, sleep)))
      expect(error).toMatchObject({ isTransient: true })
    await eventually('no statement runs', async () => (await active()).length === 0)
  })

  it.for(['directly', 'behind PgBouncer'])(
    'keeps plans and settings only in a session of its own, %s',
    async (way, { skip }) => {
      skip(way !== 'directly' && whyNoPgBouncer() !== undefined)
      const pool = poolOf(way === 'directly' ? server.url : (await server.startPgBouncer())(server.url))
      const expected = way === 'directly' ? { count: 1, scans: 'off' } : { count: 0, scans: 'on' }
      for (const rows of await Promise.all(Array.from({ length: 12 }, async () => await pool.prepared(SESSION))))
        expect(rows).toEqual([expected])
    },
  )

  it('stops preparing statements when a session has lost one, and fails none', async () => {
    const pool = poolOf(server.url)
    await pool.prepared(SESSION)
    await pool.query('discard all')
    expect([await pool.prepared(SESSION), await pool.prepared(SESSION)]).toMatchObject([[{ count: 0 }], [{ count: 0 }]])
  })

  const pidsOf = async (pool: Pool): Promise<Set<number>> => {
    const ask = async ({ query }: Pool['readers']) => await query<{ pid: number }>(SLOW_PID)
    const rows = await Promise.all(Array.from({ length: 24 }, (_, at) => ask(at % 2 === 0 ? pool : pool.readers)))
    return new Set(rows.flat().map(({ pid }) => pid))
  }

  it.each([1, 3])('keeps statements and queries within a connection_limit of %i', async (limit) => {
    expect((await pidsOf(poolOf(`${server.url}?connection_limit=${limit}`))).size).toBe(limit)
  })

  it('leaves a connection to other statements while queries are slow', async () => {
    const pool = poolOf(`${server.url}?connection_limit=2`)
    const failures = [1, 2].map(async () => await failureOf(pool.readers.query('select pg_sleep(600)')))
    expect(await pool.query('select')).toHaveLength(1)
    await pool[Symbol.asyncDispose]()
    expect(String(await Promise.all(failures))).toMatch(/is closed.*is closed/)
  })

  it.each(['connection limit 0', 'nologin'])('goes on with its open connection after %s', async (change) => {
    const pool = poolOf(server.url)
    await pool.query('select')
    await server.sql(`alter role greenroom ${change}`)
    onTestFinished(async () => {
      await server.sql('alter role greenroom login connection limit -1')
    })
    expect((await pidsOf(pool)).size).toBe(1)
    await expect(poolOf(server.url).query('select')).rejects.toThrow(/too many connections|not permitted to log in/)
  })

  it('ends its statements at disposal, also reserved ones', async () => {
    const pool = poolOf(server.url)
    using reserved = await pool.reserve()
    const failures = [pool, reserved].map(async ({ query }) => await failureOf(query('select pg_sleep(600)')))
    await eventually('both sleep', async () => (await active()).filter((row) => row['wait_event'] === 'PgSleep')[1])
    await pool[Symbol.asyncDispose]()
    expect(String(await Promise.all(failures))).toMatch(/is closed.*is closed/)
    expect(await active()).toEqual([])
  })

  it('fails a commit whose wait for the standby is cancelled, by itself or by another', async () => {
    await server.configure('synchronous_standby_names', 'absent')
    onTestFinished(async () => await server.configure('synchronous_standby_names', ''))
    await server.sql('checkpoint')
    const own = await failureOf(poolOf(`${server.url}?query_timeout=500`).query('create table a ()'))
    expect(own).toMatchObject({ isTransient: true })
    await eventually('no statement runs', async () => (await active()).length === 0)

    const quiet = poolOf(`${server.url}?options=-c%20client_min_messages%3Derror`)
    const failure = failureOf(quiet.query('create table b ()'))
    const cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
    await eventually('the commit is cancelled', async () => (await server.sql(cancel)).length > 0)
    expect(await failure).toMatchObject({ isTransient: true, cause: { code: '01000' } })
  })
})
