// The manual's nginx block, in front of two hosts.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startMachines } from '../../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../../hosts/support/network.ts'
import { execute } from '../../support/installed.ts'
import { nginxExample, startNginx } from '../../support/nginx.ts'
import { hasTools, startTool } from '../../support/tool.ts'

const SERVER = `require('node:http').createServer((request, response) => {
  if (request.url === '/events') return response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: first\\n\\n')
  let bytes = 0
  request.on('data', (chunk) => (bytes += chunk.length)).on('end', () => response.end(process.argv[1] + ' ' + bytes))
}).listen(3000, () => console.log('listening'))`

/** Prints the first chunk of each answer, or the error. */
const CLIENT = `const [path, count, bytes] = process.argv.slice(1)
const ask = () => new Promise((resolve) => {
  const options = { host: '127.0.0.1', path, method: 'POST', rejectUnauthorized: false, agent: false, signal: AbortSignal.timeout(10_000) }
  const request = require('node:https').request(options, (response) => response.once('data', (chunk) => {
    resolve(response.statusCode + ' ' + String(chunk).trim())
    request.destroy()
  }))
  request.on('error', (error) => resolve(error.name)).end(Buffer.alloc(Number(bytes)))
})
Promise.all(Array.from({ length: Number(count) }, ask)).then((answers) => console.log(JSON.stringify(answers)))`

test.skipIf(whyNoNetwork() !== undefined || !hasTools('nginx', 'openssl'))(
  'it passes event streams and uploads, keeps a client on one host, and skips a host that is switched off',
  async () => {
    using machines = startMachines(3)
    const { directory, network } = machines
    const [proxy, alpha, beta] = machines.hosts as [Host, Host, Host]
    await execute(
      'openssl',
      'req -x509 -newkey ed25519 -nodes -keyout site.key -out site.crt -subj /CN=site'.split(' '),
      directory,
    )
    await using stack = new AsyncDisposableStack()
    for (const [name, host] of Object.entries({ alpha, beta }))
      await stack.use(startTool(...host.command, process.execPath, '-e', SERVER, name)).waitFor(/listening/)
    const block = nginxExample('operations/networks.md')
      .replace('alpha:', `${alpha.address}:`)
      .replace('beta:', `${beta.address}:`)
      .replaceAll('/etc/ssl/', join(directory, '/'))
    stack.use(await startNginx(directory, proxy.command, block))
    const ask = async (path: string, count: number, bytes: number): Promise<string[]> => {
      const [command, ...args] = [...proxy.command, process.execPath, '-e', CLIENT, path, `${count}`, `${bytes}`]
      return JSON.parse(await execute(command, args, directory)) as string[]
    }

    expect(await ask('/events', 1, 0)).toEqual(['200 data: first'])
    const uploads = await ask('/', 4, 3_000_000)
    const [, name] = uploads[0]!.split(' ')
    expect(uploads).toEqual(uploads.map(() => `200 ${name} 3000000`))

    network.split([name === 'alpha' ? alpha : beta], [proxy])
    // The first round may take the connections that were open to it.
    const [first, second] = [await ask('/', 20, 10), await ask('/', 20, 10)]
    const served = `200 ${name === 'alpha' ? 'beta' : 'alpha'} 10`
    expect(first.filter((answer) => answer !== served).length).toBeLessThanOrEqual(uploads.length)
    expect(second).toEqual(second.map(() => served))
  },
)
