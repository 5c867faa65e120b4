// Long: it installs and builds a project.
import { testGeneratedProjects } from './support/deploy-generated.ts'
import { RECIPES } from './support/generated-projects.ts'

testGeneratedProjects([
  {
    name: 'NestJS from its sources',
    recipe: RECIPES.nest,
    pages: { '/': 'Hello World!' },
    edit: ['src/app.service.ts', 'World', 'edited'],
  },
])
