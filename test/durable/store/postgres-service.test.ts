// psql reads each of these files in the same way.
import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { readSettings } from '../../../durable/store/postgres/settings.ts'
import { newFile } from './support.ts'

function serverOf(text: string): string {
  const file = newFile('pg_service.conf')
  writeFileSync(file, text)
  const { hosts, session } = readSettings('postgres://u@/?service=shop', { PGSERVICEFILE: file, PGHOST: 'env' }, true)
  return `${hosts[0]!.name}/${session.database}`
}

test.each([
  ['the first of two values', '[shop]\nhost=a\nhost=b\ndbname=d', 'a/d'],
  ['the first of two sections', '[shop]\nhost=a\n[shop]\nhost=b\ndbname=d', 'a/u'],
  ['no other section', '[shop2]\nhost = x\n[shop]\ndbname=d\n[other]\nhost=b', 'env/d'],
  ['comments, indents and Windows line ends', '\uFEFF [shop] \r\n# host=x\r\n\thost=a \r\n\r\ndbname=d=1\r\n', 'a/d=1'],
  ['an empty value, which hides the variable', '[shop]\nhost=\nhost=b\ndbname=d', '/d'],
])('a service file gives %s', (_, text, server) => {
  expect(serverOf(text)).toBe(server)
})

test.each(['host = a', 'host', '; comment', 'service=other', 'ldap://h/dc=x?description', 'password sesame'])(
  'the line %j is refused by its number',
  (line) => {
    expect(() => serverOf(`[shop]\ndbname=d\n${line}`)).toThrow(/^line 3 of .*pg_service.conf is not valid$/)
  },
)

test("a missing service file is not replaced by the system's", () => {
  const system = newFile('pg_service.conf')
  writeFileSync(system, '[shop]\nhost=production')
  const env = { PGSERVICEFILE: newFile('missing.conf'), PGSYSCONFDIR: dirname(system) }
  expect(() => readSettings('postgres://u@/?service=shop', env, true)).toThrow('missing.conf cannot be read')
})
