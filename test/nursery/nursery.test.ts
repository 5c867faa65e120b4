import { semantics } from './support/nursery-suites.ts'
import { useTestMesh } from './support/test-mesh.ts'

useTestMesh()

semantics()
