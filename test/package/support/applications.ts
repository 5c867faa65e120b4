// Small applications on real packages. None of them knows greenroom. Each says "first edition", and has a crash on demand.
import type { Recipe } from './generated-projects.ts'

const INSTALL = ['cd app', 'npm install']

/** With `CRASH=0` it fails before it serves, and with a path as soon as that file exists. */
const CRASH = `if (process.env.CRASH === '0') process.exit(3)
if (process.env.CRASH) setInterval(() => process.getBuiltinModule('fs').existsSync(process.env.CRASH) && process.exit(3), 100)
`

export const SVELTEKIT: Recipe = {
  files: {
    'package.json': JSON.stringify({
      name: 'app',
      type: 'module',
      scripts: { build: 'vite build', start: 'node build' },
      devDependencies: {
        '@sveltejs/adapter-node': '6.0.7',
        '@sveltejs/kit': '3.7.1',
        '@sveltejs/vite-plugin-svelte': '7.5.0',
        svelte: '5.66.0',
        vite: '8.4.6',
      },
    }),
    '.gitignore': 'node_modules\n.svelte-kit\nbuild\n',
    'vite.config.js': `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'

export default { plugins: [sveltekit({ adapter: adapter() })] }
`,
    'src/app.html':
      '<!doctype html><html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>\n',
    'src/hooks.server.js': CRASH,
    'src/routes/+page.svelte': '<h1>first edition</h1>\n',
  },
  commands: INSTALL,
}

export const NUXT: Recipe = {
  files: {
    'package.json': JSON.stringify({
      name: 'app',
      type: 'module',
      scripts: { build: 'nuxt build', start: 'node .output/server/index.mjs' },
      dependencies: { nuxt: '4.8.0', vue: '3.5.49', 'vue-router': '5.7.7' },
    }),
    '.gitignore': 'node_modules\n.nuxt\n.output\n',
    'nuxt.config.ts': "export default defineNuxtConfig({ compatibilityDate: '2025-07-15', telemetry: false })\n",
    'app/app.vue': '<template><h1>first edition</h1></template>\n',
    'server/plugins/crash.js': `export default () => {\n${CRASH}}\n`,
  },
  commands: INSTALL,
}

export const EXPRESS_KNEX: Recipe = {
  files: {
    'package.json': JSON.stringify({
      name: 'app',
      scripts: { start: 'node server.js' },
      dependencies: { express: '5.3.0', knex: '3.3.0', pg: '8.23.1' },
    }),
    '.gitignore': 'node_modules\n',
    'knexfile.js': "module.exports = { client: 'pg', connection: process.env.DATABASE_URL }\n",
    'migrations/1_visits.js': `exports.up = (knex) => knex.schema.createTable('visits', (table) => table.increments())
exports.down = (knex) => knex.schema.dropTable('visits')
`,
    'server.js': `${CRASH}const knex = require('knex')(require('./knexfile.js'))

require('express')()
  .get('/', async (request, response) => {
    await knex('visits').insert({})
    response.send('first edition')
  })
  .listen(process.env.PORT)
`,
  },
  commands: INSTALL,
}

export const GRAPHILE_WORKER: Recipe = {
  files: {
    'package.json': JSON.stringify({
      name: 'app',
      scripts: { start: 'graphile-worker --jobs 4' },
      dependencies: { 'graphile-worker': '0.18.1' },
    }),
    '.gitignore': 'node_modules\n',
    // Without this, it exits before it has recorded its last job, under any supervisor.
    'graphile.config.js': 'module.exports = { worker: { completeJobBatchDelay: 0 } }\n',
    'tasks/report.js': `${CRASH}
module.exports = async ({ id }, { query }) => {
  await query("insert into reports values ($1, 'first edition')", [id])
  // It ends a fixed time after its worker is told to stop, which is longer than a process gets without --drain.
  await new Promise((resolve) => process.once('SIGTERM', () => setTimeout(resolve, 12_000)))
  await query('update reports set is_done = true where id = $1', [id])
}
`,
  },
  commands: INSTALL,
}
