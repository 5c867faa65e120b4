import { rm } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { COMMAND, describeOnNode } from './support/on-node.ts'

describe('the package', () => {
  let project: string
  beforeAll(async () => {
    project = await newProject()
  }, INSTALL_MS)
  afterAll(async () => await rm(project, { recursive: true, force: true }))

  for (const version of ['24.2.0', process.versions.node]) describeOnNode(version, () => project)

  test.each(['18.20.8', '20.19.0', '22.17.0', '23.11.0', '24.1.0'])(
    'names the Node that it needs on %s',
    async (version) => {
      const node = await nodeBinary(version)
      const entries = ['greenroom', 'greenroom/testing', 'greenroom/bundled']
      for (const args of [...entries.map((name) => ['--input-type=module', '-e', `import '${name}'`]), [COMMAND, 'up']])
        await expect(execute(node, args, project)).rejects.toThrow(
          `greenroom needs Node 22.18+ or 24.2+, but this is Node ${version}.`,
        )
    },
    INSTALL_MS,
  )
})
