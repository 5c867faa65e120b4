import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { execute } from '../../support/installed.ts'

/** Prisma's generator needs no engine, and with these it neither downloads one nor looks for updates. */
const OFFLINE = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' }

/** Writes `prisma-client/` into a project that has Prisma. */
export async function generatePrismaClient(project: string): Promise<void> {
  await cp(new URL('../fixtures/secret-clients.prisma', import.meta.url), join(project, 'secret-clients.prisma'))
  const generate = ['node_modules/prisma/build/index.js', 'generate', '--schema', 'secret-clients.prisma']
  await execute(process.execPath, generate, project, { env: OFFLINE })
}
