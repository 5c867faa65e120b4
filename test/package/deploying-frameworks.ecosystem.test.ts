// Long: it installs and deploys three projects.
import { testGeneratedProjects } from './support/deploy-generated.ts'
import { RECIPES } from './support/generated-projects.ts'

testGeneratedProjects([
  {
    name: 'express',
    recipe: RECIPES.express,
    pages: { '/': 'Welcome to Express', '/stylesheets/style.css': 'padding' },
    edit: ['views/index.pug', 'Welcome', 'edited'],
  },
  {
    name: 'Fastify in TypeScript',
    recipe: RECIPES.fastifyTs,
    pages: { '/': '{"root":true}', '/example': 'this is an example' },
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
