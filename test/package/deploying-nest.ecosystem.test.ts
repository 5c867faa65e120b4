// Long: it installs and builds a project.
import { testGeneratedProjects } from './support/deploy-generated.ts'
import { RECIPES } from './support/generated-projects.ts'

const NEST = {
  recipe: RECIPES.nest,
  pages: { '/': 'Hello World!' },
  edit: ['src/app.service.ts', 'World', 'edited'],
} as const

testGeneratedProjects([
  { name: 'NestJS from its sources', ...NEST },
  { name: 'NestJS from its build', ...NEST, isBuilt: true, flags: ['--command', 'npm run start:prod'] },
])
