// What becomes of each domain in a real Caddy, and what the commands say about it. Caddy has free ports on loopback.
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import { beforeEach, describe, expect, test } from 'vitest'
import type { DoctorReport } from '../../../cli/commands/doctor.ts'
import type { RowWithDomains } from '../../../cli/deploy/with-domains.ts'
import { readProjectFile } from '../../docs/sources.ts'
import { eventually } from '../../support/eventually.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { hasTools, startTool, type Tool } from '../../support/tool.ts'
import { freePort, Site } from '../site.ts'
import { Host, hostHere, useStudio } from '../studio.ts'
import { command, rows } from '../support.ts'

const ownSite = (domain: string): string => `${domain} {\n\trespond 418\n}\n`

describe.skipIf(!hasTools('caddy'))('a domain', () => {
  const studio = useStudio()
  const path = (name: string): string => join(studio.folder, name)
  let ports: { admin: number; http: number; https: number }
  let source: string
  beforeEach(async () => {
    await hostHere(studio)
    ports = { admin: await freePort(), http: await freePort(), https: await freePort() }
    source = new Site(studio.folder, 0).write('one', { listen: "server.listen(process.env.PORT, '127.0.0.1')" })
    for (const folder of ['greenroom', 'conf.d']) mkdirSync(path(folder), { recursive: true })
    writeCaddyfile()
  })

  function writeCaddyfile(sites = '', admin = `127.0.0.1:${ports.admin}`): void {
    const listening = [
      `admin ${admin}`,
      `http_port ${ports.http}`,
      `https_port ${ports.https}`,
      'default_bind 127.0.0.1',
    ]
    const options = [...listening, 'local_certs', 'skip_install_trust']
    writeFileSync(path('Caddyfile'), `{\n${options.join('\n')}\n}\n${sites}import conf.d/*.caddy\n`)
  }

  async function startCaddy(): Promise<Tool> {
    const folders = [`XDG_DATA_HOME=${studio.folder}`, `XDG_CONFIG_HOME=${studio.folder}`]
    const caddy = startTool('env', ...folders, 'caddy', 'run', '--config', path('Caddyfile'))
    await caddy.waitFor(/serving initial configuration/)
    return caddy
  }

  /** Its machine has no root. Disposal kills it. */
  async function startProxy(): Promise<AsyncDisposable> {
    const flags = [
      '--admin',
      `127.0.0.1:${ports.admin}`,
      '--file',
      path('conf.d/sites.caddy'),
      '--caddyfile',
      path('Caddyfile'),
    ]
    const proxy = await new Host(studio, 'edge', []).machine.start('proxy', '--follow', ...flags)
    await eventually('it has had a look', () => proxy.stdout.length + proxy.stderr.length > 0, 30_000)
    return {
      async [Symbol.asyncDispose]() {
        proxy.kill('SIGKILL')
        await proxy.waitForExit()
      },
    }
  }

  async function takePort(port: number): Promise<Server> {
    const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1')
    await once(server, 'listening')
    return server
  }

  /** Each deploy moves to another port, so only a site that follows its host is still served. */
  async function deploy(domains: string): Promise<string> {
    const port = String(await freePort())
    return (
      await command(0, 'deploy', source, '--on', 'alpha', '--port', port, '--health', '/healthz', '--domain', domains)
    ).stdout
  }

  async function visit(host: string, page = '/'): Promise<IncomingMessage> {
    const target = { host: '127.0.0.1', port: ports.https, servername: host, headers: { host }, path: page }
    const send = async (): Promise<IncomingMessage[]> =>
      (await once(get({ ...target, rejectUnauthorized: false, agent: false }), 'response')) as IncomingMessage[]
    const [response] = await eventually('it has its certificate', send, 30_000)
    return response!.resume()
  }

  /** Returns the problem. */
  async function untilState(domain: string, served: boolean | null, code: string | null): Promise<string | null> {
    const read = async (): Promise<{ problem: string | null }> => {
      const [row]: RowWithDomains[] = await rows()
      const states = row!.domains!.filter((one) => one.domain === domain)
      expect(states).toMatchObject([{ served, code }])
      expect(states[0]!.remedy === null).toBe(code === null)
      return states[0]!
    }
    return (await pollSlowly(`${domain} has the code ${code}`, read, 30_000)).problem
  }

  async function severities(exitCode: number): Promise<string[]> {
    const { findings } = JSON.parse((await command(exitCode, 'doctor', '--json')).stdout) as DoctorReport
    return findings.filter(({ check }) => check === 'domains').map(({ severity }) => severity)
  }

  const sitesFile = (): string => readFileSync(path('conf.d/sites.caddy'), 'utf8')
  const writeDirectives = (domain: string, text: string): void => writeFileSync(path(`greenroom/${domain}.caddy`), text)

  test("that the user's files have too is left out alone, and returns by itself", async () => {
    writeFileSync(path('conf.d/own.caddy'), ownSite('old.localhost'))
    await using _caddy = await startCaddy()
    await using _proxy = await startProxy()
    const domains = ['old', 'shop', ...'abcdefghijklmnopqr'.split('')].map((name) => `${name}.localhost`).join()
    await deploy(domains)
    await untilState('old.localhost', false, 'SITE_REFUSED')
    expect(await deploy(domains)).toMatch(/https:\/\/old\.localhost .*SITE_REFUSED/)
    await untilState('shop.localhost', true, null)
    expect([(await visit('old.localhost')).statusCode, (await visit('shop.localhost')).statusCode]).toEqual([418, 200])
    expect(sitesFile()).not.toContain('old.localhost')

    rmSync(path('conf.d/own.caddy'))
    await untilState('old.localhost', true, null)
    expect((await visit('old.localhost')).statusCode).toBe(200)
    // Caddy itself would take both spellings, and serve only one.
    writeCaddyfile(ownSite('https://shop.localhost'))
    await untilState('shop.localhost', false, 'SITE_REFUSED')
  })

  test('never keeps a stopped Caddy from starting', async () => {
    {
      await using _caddy = await startCaddy()
      await using _proxy = await startProxy()
      await deploy('old.localhost,shop.localhost')
    }
    writeCaddyfile(ownSite('old.localhost') + ownSite('new.localhost'))
    writeDirectives('shop.localhost', 'haeder a b')
    {
      await using _proxy = await startProxy()
      expect(await deploy('old.localhost,new.localhost,shop.localhost')).toContain('CADDY_STOPPED')
    }
    expect(sitesFile().match(/^\S+\.localhost/gm)).toEqual(['shop.localhost'])
    await using _caddy = await startCaddy()
    await untilState('shop.localhost', null, 'PROXY_SILENT')
  })

  test('that is not served has its cause named', async () => {
    expect(await deploy('shop.localhost')).toMatch(/https:\/\/shop\.localhost .*NO_PROXY/)
    expect(await severities(0)).toEqual(['note'])
    await using _proxy = await startProxy()
    await untilState('shop.localhost', false, 'CADDY_STOPPED')
    expect(await severities(1)).toEqual(['problem'])

    const rival = await takePort(ports.https)
    await untilState('shop.localhost', false, 'PORT_TAKEN')
    {
      await using _caddy = await startCaddy()
      await pollSlowly(
        'Caddy says so itself',
        async () => (await untilState('shop.localhost', false, 'PORT_TAKEN'))!.includes('bind'),
        30_000,
      )
      rival.close()
      await untilState('shop.localhost', true, null)
      expect(await severities(0)).toEqual(['ok'])
      writeCaddyfile('own.localhost {\n\trespnd\n}\n')
      expect(await deploy('shop.localhost')).toContain('CADDY_REFUSED')
    }
    for (const admin of ['off', `127.0.0.1:${await freePort()}`]) {
      writeCaddyfile()
      await untilState('shop.localhost', false, 'CADDY_STOPPED')
      writeCaddyfile('', admin)
      await using _caddy = await startCaddy()
      await untilState('shop.localhost', null, 'ADMIN_OFF')
    }
  })

  test("takes the manual's headers and redirect", async () => {
    const manual = readProjectFile('docs/reference/domains.md').replaceAll('example.com', 'localhost')
    for (const [text, domain] of manual.matchAll(/^# \/etc\/caddy\/greenroom\/(.+)\.caddy\n[^`]+/gm))
      writeDirectives(domain!, text)
    await using _caddy = await startCaddy()
    await using _proxy = await startProxy()
    await deploy(/--domain (\S+,www\S+)/.exec(manual)![1]!)
    expect(await visit('shop.localhost')).toMatchObject({ statusCode: 200, headers: { 'x-frame-options': 'DENY' } })
    const { statusCode, headers } = await visit('www.shop.localhost', '/cart?a=1')
    expect([statusCode, headers.location]).toEqual([308, 'https://shop.localhost/cart?a=1'])
  })

  test('gets the file that is named in its own spelling, and the deploy names a file that matches no site', async () => {
    writeDirectives('Bücher.localhost', '\uFEFF# Closed\rrespond 401\r')
    writeDirectives('shpo.localhost', 'respond 401')
    await using _caddy = await startCaddy()
    await using _proxy = await startProxy()
    expect(await deploy('bücher.localhost,shop.localhost')).toMatch(
      /https:\/\/shop\.localhost is served.*shpo\.localhost\.caddy.*DIRECTIVES_UNUSED/,
    )
    expect((await visit('xn--bcher-kva.localhost')).statusCode).toBe(401)
    expect(await severities(0)).toEqual(['warning', 'warning'])

    rmSync(path('greenroom/shpo.localhost.caddy'))
    await untilState('shop.localhost', true, null)
    writeDirectives('Bücher.localhost', '\nrespnd 401')
    expect(await untilState('xn--bcher-kva.localhost', true, 'DIRECTIVES_REFUSED')).toContain(
      'Bücher.localhost.caddy:2',
    )
  })

  test('whose directives fail only later blocks no other', async () => {
    writeFileSync(path('root.pem'), rootCertificates[0]!)
    writeDirectives('old.localhost', `tls {\nclient_auth {\ntrusted_ca_cert_file ${path('root.pem')}\n}\n}`)
    await using _caddy = await startCaddy()
    await using _proxy = await startProxy()
    await deploy('old.localhost')
    await untilState('old.localhost', true, null)
    rmSync(path('root.pem'))
    await deploy('old.localhost,shop.localhost')
    await untilState('old.localhost', false, 'DIRECTIVES_REFUSED')
    expect((await visit('shop.localhost')).statusCode).toBe(200)
  })

  test('keeps its last good directives and follows its host, and is left out if it has had none', async () => {
    const good = '\uFEFFheader X-Edition one\r\n'
    writeDirectives('shop.localhost', good)
    writeDirectives('new.localhost', '# A password\nbasicauht')
    writeDirectives('empty.localhost', '')
    await using _caddy = await startCaddy()
    {
      await using _proxy = await startProxy()
      await deploy('shop.localhost,new.localhost,empty.localhost')
      expect(await untilState('new.localhost', false, 'DIRECTIVES_REFUSED')).toContain('new.localhost.caddy:2')
      await untilState('empty.localhost', true, null)
      for (const bad of ['header {', '}', '}\n}', 'header a "b', 'tls /no/cert /no/key', '#'.repeat(70_000)]) {
        writeDirectives('shop.localhost', bad)
        await untilState('shop.localhost', true, 'DIRECTIVES_REFUSED')
        writeDirectives('shop.localhost', good)
        await untilState('shop.localhost', true, null)
      }
    }
    writeDirectives('shop.localhost', 'haeder X-Edition two')
    await using _proxy = await startProxy()
    await deploy('shop.localhost')
    expect(await visit('shop.localhost')).toMatchObject({ statusCode: 200, headers: { 'x-edition': 'one' } })
    rmSync(path('greenroom'), { recursive: true })
    await untilState('shop.localhost', true, null)
    expect((await visit('shop.localhost')).headers).not.toHaveProperty('x-edition')
  })
})
