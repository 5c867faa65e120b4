// Long: it installs and deploys four projects.
import { testGeneratedProjects } from './support/deploy-generated.ts'
import { RECIPES } from './support/generated-projects.ts'

const FASTIFY_PAGES = { '/': '{"root":true}', '/example': 'this is an example' }

testGeneratedProjects([
  {
    name: 'express',
    recipe: RECIPES.express,
    pages: { '/': 'Welcome to Express', '/stylesheets/style.css': 'padding' },
    edit: ['views/index.pug', 'Welcome', 'edited'],
  },
  {
    name: 'Fastify',
    recipe: RECIPES.fastify,
    pages: FASTIFY_PAGES,
    edit: ['routes/root.js', 'root: true', 'edited: true'],
  },
  {
    name: 'Fastify in TypeScript',
    recipe: RECIPES.fastifyTs,
    pages: FASTIFY_PAGES,
    edit: ['src/routes/root.ts', 'root: true', 'edited: true'],
  },
  {
    name: 'Drizzle with pnpm and tsx',
    recipe: RECIPES.drizzle,
    flags: ['--persist', 'data'],
    pages: { '/': 'Notes: [{"id":1,"status":"open"}]' },
    edit: ['src/server.ts', 'Notes', 'edited'],
  },
])
