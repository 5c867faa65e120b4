import { describe, expect, it } from 'vitest'
import { explain } from '../../../durable/store/postgres/errors.ts'
import { readSettings } from '../../../durable/store/postgres/settings.ts'

describe("a PostgreSQL URL's parameters", () => {
  it.each<[string, Record<string, string>, string | undefined]>([
    ['', {}, undefined],
    ['', { PGSSLMODE: 'require' }, 'require'],
    ['sslmode=disable', { PGSSLMODE: 'require' }, 'disable'],
    ['ssl=true', { PGSSLMODE: 'disable' }, 'verify-full'],
    ['sslrootcert=system', {}, 'verify-full'],
    ['sslrootcert=ca.crt', {}, 'require'],
    ['sslmode=require&uselibpqcompat=true&pgbouncer=true&channel_binding=require', {}, 'require'],
  ])('?%s with %o mean %s', (query, env, mode) => {
    expect(readSettings(`postgres://u@h/d?${query}`, env, true).tls.mode).toBe(mode)
  })

  it('verify the certificate if pg cannot bind the channel', () => {
    const { tls } = readSettings('postgres://u@h/d?sslmode=require&channel_binding=require', {}, false)
    expect(tls.mode).toBe('verify-full')
  })

  it.each([
    ['postgres://u@a:1,b/d', 'a:1 b:5432'],
    ['postgres://u@/d?host=a,/run&port=2', 'a:2 /run:2'],
    ['postgres://u@[::1]/d', '::1:9'],
  ])('%s names %s', (url, expected) => {
    const { hosts } = readSettings(url, { PGPORT: '9' }, true)
    expect(hosts.map(({ name, port }) => `${name}:${port}`).join(' ')).toBe(expected)
  })

  it.each([
    ['sslMode=require', /^the parameter sslMode is not supported/],
    ['search_path=staging', /^the parameter search_path is not supported/],
    ['sslmode=sesame', /^sslmode is invalid$/],
    ['password=open&sesame=1', /^a parameter after the password is not supported$/],
    ['dbname=other', /two databases/],
    ['port=1,2', /^port is invalid$/],
  ])('?%s is refused', (query, message) => {
    expect(() => readSettings(`postgres://u@h/d?${query}`, {}, true)).toThrow(message)
  })
})

it.each<[string, string, boolean, string]>([
  ['25006', 'read-only', true, 'primary server'],
  ['55000', 'recovery is in progress', true, 'primary server'],
  ['55000', 'no replica identity', false, "server's log"],
  ['57P03', 'starting up', true, 'server runs'],
  ['42501', 'permission denied', false, 'greenroom entities migrate --sql'],
  ['42P07', 'exists', false, "another 'schema'"],
])("PostgreSQL's error %s (%s) has its cure", (code, message, isTransient, cure) => {
  const error = explain({ code, message, severity: 'ERROR' }, 'postgres://h/d')
  expect(error).toMatchObject({ isTransient, cause: { code } })
  expect(error.message).toContain(cure)
})
