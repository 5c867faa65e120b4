import { describe, expect, it } from 'vitest'
import { parsePostgresUrl } from '../../../durable/store/postgres/url.ts'
import { readStoreUrl, showStore, storeSchema } from '../../../durable/store/store-url.ts'

describe('a PostgreSQL URL', () => {
  it.each<[string, Record<string, string>]>([
    ['postgres://', {}],
    ['postgresql://u:p@h:1/d', { user: 'u', password: 'p', host: 'h', port: '1', dbname: 'd' }],
    ['postgres://a:1,b,[::1]:3', { host: 'a,b,::1', port: '1,,3' }],
    ['postgres://[fe80::1%25eth0]', { host: 'fe80::1%eth0' }],
    ['postgres://%2Frun%2Fpg:1/caf%C3%A9', { host: '/run/pg', port: '1', dbname: 'café' }],
    ['postgres://u@?host=/run', { user: 'u', host: '/run' }],
    ['postgres://u@azure:p@:s+s@h', { user: 'u@azure', password: 'p@:s+s', host: 'h' }],
    ['postgres://u:a?b#c@h', { user: 'u', password: 'a?b#c', host: 'h' }],
    ['postgres://u:100%sure%21@h', { user: 'u', password: '100%sure!', host: 'h' }],
    ['postgres:///d?user=a@b&password=c@#=d', { dbname: 'd', user: 'a@b', password: 'c@#=d' }],
    ['postgres://?options=-c+a%3D1%20-c%20b=%2B2&', { options: '-c a=1 -c b=+2' }],
  ])('%s has its parts', (url, expected) => {
    const { parts, parameters } = parsePostgresUrl(readStoreUrl(url, 'store'))!
    expect(Object.fromEntries([...parts, ...parameters])).toEqual(expected)
  })

  it('is shown with only the parameters that say where the store is', () => {
    const url = 'postgres://u:p@a:1,b:2/d?sslmode=require&password=p&schema=staging&sslpassword=p'
    expect(showStore(url)).toBe('postgres://u@a:1,b:2/d?schema=staging')
    expect(storeSchema(url)).toBe('staging')
  })

  it.each([
    'postgres://u@h/d&password=sesame',
    'postgres://u@h/d&pasword=sesame',
    'postgres://u@h/d;password=sesame',
    'postgres://u@h/d password=sesame',
    'postgres://u@h/d%3Fpassword%3Dsesame',
    'postgres://u@h&password=sesame',
    'postgres://u;password=sesame@h/d',
    'postgres://u@h/d?host=h;pw=sesame',
    'postgres://u@h/d?schema=s?password=sesame',
    'postgres://u@h/d?options=-v,password=sesame',
    'postgres://u@h/d#password=sesame',
    'postgres://h:1?password=open@sesame',
    'postgres://u:sesame/d',
    'postgres://u:sesame:h/d',
    'postgres://u:1/sesame@h/d',
    'postgres://u:1/sesame?a=b@h/d',
    'postgres://u/sesame@h/d',
    'postgres://h@u:sesame/d',
    'postgres:/u:sesame@h/d',
    'postgres//u:sesame@h/d',
    'postgres://u:sesame%00@h/d',
    'jdbc:postgresql://h/d?password=sesame',
    'host=h password=sesame',
    'file:postgres://u:sesame@h/d',
    'sqlite:shop.db;password=sesame',
  ])('%s is refused without its password', (url) => {
    expect(() => readStoreUrl(url, 'store')).toThrow(/^store (?!.*sesame)/)
  })

  it.each(['u;sesame', 'u%3Asesame', 'u@sesame', 'u sesame'])('hides the end of the user %s', (user) => {
    expect(showStore(readStoreUrl(`postgres://${user}@h/d`, 'store'))).toBe('postgres://u…@h/d')
  })
})
