// Provokes each message that docs/operations/troubleshooting.md quotes.
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readProjectFile } from '../docs/sources.ts'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { fixtureSource } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ServiceHost, unit } from './support/host-files.ts'
import { Laptop, newRecipeProject } from './support/recipes.ts'

const SERVER = `import { createServer } from 'node:http'
const server = createServer(({ method, url }, response) => method === 'GET' && response.writeHead(url === '/' ? 200 : 503).end())
`
const LISTENING = `${SERVER}server.listen(process.env.PORT)\n`
const FILES = {
  'site/package.json': '{ "name": "site", "type": "module", "scripts": { "start": "node listens.js" } }',
  'site/.gitignore': 'data',
  'site/data/prices.json': '{}',
  'site/listens.js': LISTENING,
  'site/reads.js': "import { readFileSync } from 'node:fs'\nreadFileSync('data/prices.json')",
  'site/elsewhere.js': `${SERVER}server.listen(3001)`,
  'site/crashes.js': `${LISTENING}setTimeout(() => process.exit(1), 4_000)`,
  'no-pg.ts': besideRecipes(new URL('fixtures/mistakes/no-pg.ts', import.meta.url)),
  'no-actor.ts': besideRecipes(new URL('fixtures/mistakes/no-actor.ts', import.meta.url)),
  'no-replica.ts': besideRecipes(new URL('fixtures/mistakes/no-replica.ts', import.meta.url)),
  'held-key.ts': besideRecipes(new URL('fixtures/mistakes/held-key.ts', import.meta.url)),
  'no-worker.ts': besideRecipes(new URL('fixtures/mistakes/no-worker.ts', import.meta.url)),
  'no-arbiter.ts': besideRecipes(new URL('fixtures/mistakes/no-arbiter.ts', import.meta.url)),
  'no-guard.ts': besideRecipes(new URL('fixtures/mistakes/no-guard.ts', import.meta.url)),
}

/** A fixture for the project's folder, which has the files of all recipes. */
function besideRecipes(fixture: URL): string {
  return fixtureSource(fixture).replaceAll(/'[./]+examples\/recipes\/[\w-]+/g, "'.")
}

function quotedMessages(): string[] {
  const blocks = readProjectFile('docs/operations/troubleshooting.md').matchAll(/^```text\n([^]*?)\n```/gm)
  return [...blocks].flatMap(([, lines = '']) => lines.split('\n'))
}

function patternOf(message: string): RegExp {
  return new RegExp(
    message
      .split('…')
      .map((part) => RegExp.escape(part))
      .join('.*'),
  )
}

test.skipIf(whyNoNetwork() !== undefined)(
  'the product says what the page quotes',
  async () => {
    const project = await newRecipeProject()
    onTestFinished(() => rm(project, { recursive: true, force: true }))
    for (const [file, text] of Object.entries(FILES)) {
      await mkdir(dirname(join(project, file)), { recursive: true })
      await writeFile(join(project, file), text)
    }
    const laptop = new Laptop(project, 3)
    const host = (index: number, name: string): ServiceHost =>
      new ServiceHost(laptop.machines, index, name, project, unit)
    const [alpha, beta, gamma] = [host(1, 'alpha'), host(2, 'beta'), host(3, 'gamma')]
    const said: string[] = []
    const provoke = async (line: string, on: Laptop | ServiceHost = laptop): Promise<void> => {
      said.push(await on.run(`${line} 2>&1 || true`))
    }

    await provoke('greenroom members')
    await alpha.start()
    const invitation = await alpha.run('greenroom invite --mesh studio --uses 2')
    await laptop.run(`greenroom join ${invitation}`)
    beta.put('studio.invitation', invitation)
    await beta.start()
    await provoke(`greenroom join ${invitation}`, gamma)

    await provoke('greenroom deploy site --on gamma')
    const site = 'greenroom deploy site --on alpha --port 3000 --start-timeout 5s --drain 1s'
    for (const file of ['reads', 'elsewhere', 'crashes']) await provoke(`${site} --command 'node ${file}.js'`)
    await provoke(`${site} --health /healthz`)
    await laptop.run(`${site} --no-command --no-health --trial 0`)
    await provoke(`${site} --command 'node listens.js | cat' --trial 0`)
    const finish = await laptop.beginPut(alpha.host, '/', 'never answered')
    await provoke(`${site} --command 'node listens.js | cat' --trial 0 --stop-first`)
    await finish()

    await provoke('greenroom deploy order.ts --on alpha beta --trial 0')
    await provoke('greenroom deploy nightly.ts --on alpha --env GREENROOM_STORE=postgres://shop@127.0.0.1/shop')
    for (const file of ['no-actor', 'no-replica', 'held-key', 'no-worker', 'no-arbiter', 'no-guard'])
      await provoke(`node ${file}.ts`)

    await Promise.all([alpha.stop(), beta.stop()])
    await provoke(`greenroom join ${invitation}`, gamma)
    await gamma.start()
    await provoke(`greenroom join ${invitation}`, gamma)
    await gamma.stop()
    await provoke('rm -r node_modules/pg && node no-pg.ts')

    const output = said.join('\n')
    const messages = quotedMessages()
    expect(messages).not.toEqual([])
    expect(
      messages.filter((message) => !patternOf(message).test(output)),
      `it has said:\n${output}`,
    ).toEqual([])
  },
  2 * INSTALL_MS,
)
