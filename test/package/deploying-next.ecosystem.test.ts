// Long: it installs and builds a project.
import { testGeneratedProjects } from './support/deploy-generated.ts'
import { RECIPES } from './support/generated-projects.ts'

testGeneratedProjects([
  {
    name: 'Next.js',
    recipe: RECIPES.next,
    isBuilt: true,
    pages: { '/': 'Hello world!' },
    edit: ['app/page.tsx', 'world', 'edited'],
  },
])
