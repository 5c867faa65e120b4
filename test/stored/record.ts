// Records what a release stores, into a folder beside this file. It needs root on Linux, and PostgreSQL.
//
//   node test/stored/record.ts 0.8.0 c13ff971          everything
//   node test/stored/record.ts 0.8.0 c13ff971 stores   one part
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, globSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fixtureSource } from '../support/fixture-source.ts'
import { sourcesOf } from '../support/last-release.ts'
import { recordHosts } from './recorder/record-hosts.ts'
import { recordStores } from './recorder/record-stores.ts'
import { recordWaves } from './recorder/record-waves.ts'
import { APP, BUILD, COMMAND, HOME } from './recorder/stage.ts'

const PARTS = { stores: recordStores, waves: recordWaves, hosts: recordHosts }

const [release = '', commit = '', ...named] = process.argv.slice(2)
if (commit === '') throw new Error('usage: node test/stored/record.ts VERSION COMMIT [PART...]')
const sources = await sourcesOf(commit)

if (process.env['RECORDED_RELEASE'] === undefined) {
  const env = { PATH: process.env['PATH'], RECORDED_RELEASE: release, RECORDED_COMMAND: COMMAND, HOME }
  execFileSync('unshare', ['--mount', '--uts', '--net', ...process.argv], { env, stdio: 'inherit' })
} else {
  disguiseMachine()
  installPrograms()
  const folder = join(import.meta.dirname, 'releases', release)
  mkdirSync(folder, { recursive: true })
  for (const [name, record] of Object.entries(PARTS))
    if (named.length === 0 || named.includes(name)) await record(release, folder)
}

/** Releases store paths, addresses and names. In these namespaces, none of them is this machine's. */
function disguiseMachine(): void {
  execFileSync('hostname', ['alpha'])
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', '/srv'])
  for (const folder of [BUILD, APP, HOME]) mkdirSync(folder)
  execFileSync('mount', ['--bind', sources, BUILD])
  coverFile('/etc/passwd', `ada:x:0:0::${HOME}:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n`)
  for (const file of ['/etc/machine-id', '/proc/sys/kernel/random/boot_id'].filter(existsSync))
    coverFile(file, `${randomUUID()}\n`)
}

function coverFile(file: string, text: string): void {
  const cover = join('/srv', basename(file))
  writeFileSync(cover, text)
  execFileSync('mount', ['--bind', cover, file])
}

function installPrograms(): void {
  const patterns = ['{fixtures,recorder}/*.ts', '../durable/workflow/fixtures/programs.ts']
  for (const file of globSync(patterns, { cwd: import.meta.dirname })) {
    mkdirSync(join(APP, dirname(file)), { recursive: true })
    writeFileSync(join(APP, file), fixtureSource(new URL(file, import.meta.url), `file://${BUILD}/index.ts`))
  }
  writeFileSync('/srv/package.json', '{ "type": "module" }')
  symlinkSync(join(BUILD, 'node_modules'), join(APP, 'node_modules'))
}
