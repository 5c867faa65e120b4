// Each host is a resident root in a process of its own, with its own files. This process is the laptop.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, vi } from 'vitest'
import { findActors, type JoinedMesh, joinMesh } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { Machine } from '../support/machine.ts'
import type { Program, ProgramOptions } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { ShopProject } from './support.ts'

export const LISTEN = '/ip4/127.0.0.1/tcp/0'

/** The running test's mesh. */
export interface Studio {
  folder: string
  laptop: JoinedMesh
  project: ShopProject
}

/** Gives each test a mesh with only the laptop, a project to deploy, and short waits. */
export function useStudio(): Studio {
  const directory = useRuntimeDir()
  useScaledWaits()
  expectNothingLeft(10_000)
  const studio = {} as Studio
  beforeEach(async () => {
    const secret = join(directory.path, 'secret')
    writeFileSync(secret, randomBytes(32).toString('hex'), { mode: 0o600 })
    vi.stubEnv('GREENROOM_SECRET_FILE', secret)
    studio.folder = directory.path
    studio.project = new ShopProject(directory.path)
    studio.laptop = await joinMesh({ mesh: 'studio', name: 'laptop', listen: [LISTEN], profile: 'lan' })
  })
  afterEach(async () => {
    await studio.laptop.leave()
    vi.unstubAllEnvs()
  })
  return studio
}

/** Makes this process the host `alpha`. That is cheaper than a {@link Host}, for a test that never stops or reads it. */
export async function hostHere(studio: Studio): Promise<void> {
  await studio.laptop.leave()
  studio.laptop = await joinMesh({ mesh: 'studio', name: 'alpha', listen: [LISTEN], profile: 'lan', allowCode: true })
}

export class Host implements AsyncDisposable {
  readonly machine: Machine
  /** Where its code and its records are. */
  readonly kept: string
  program!: Program
  readonly #name: string
  readonly #flags: readonly string[]

  constructor(
    { laptop, folder }: Studio,
    name: string,
    flags: readonly string[],
    options: ProgramOptions & { build?: string } = {},
  ) {
    const seed = laptop.actor.addresses.find((address) => address.startsWith('/ip4/'))
    this.machine = new Machine(join(folder, name), { ...options, env: { GREENROOM_JOIN: seed, ...options.env } })
    this.kept = join(this.machine.state, 'studio.kept')
    this.#name = name
    this.#flags = flags
  }

  async start(code = ['--allow-code']): Promise<this> {
    const flags = ['--name', this.#name, '--listen', LISTEN, '--profile', 'lan', ...code, ...this.#flags]
    this.program = await this.machine.start('up', ...flags)
    await this.program.waitForLine(ROOT_IS_UP, 30_000)
    await eventually('the laptop sees it', () => findActors(this.#name).length > 0, 20_000)
    return this
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.program.kill(signal)
    await this.program.waitForExit(20_000)
    await eventually('the laptop misses it', () => findActors(this.#name).length === 0, 60_000)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}
