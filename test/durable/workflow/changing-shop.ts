import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fixtureSource, withComputedImport } from '../../support/fixture-source.ts'
import type { Edition } from './fixtures/changing-shop.ts'

const SOURCE = fixtureSource(new URL('fixtures/changing-shop.ts', import.meta.url)).replace('type MeshOptions, ', '')

/** A project with workflows, to deploy as a file or a folder, or to check. */
export class ChangingShop {
  readonly folder: string
  readonly file: string
  readonly #notes: string

  constructor(parent: string) {
    this.folder = join(parent, 'our café')
    this.file = join(this.folder, 'shop.ts')
    this.#notes = join(parent, 'effects')
    const manifest = { name: 'shop', type: 'module', scripts: { start: 'node shop.ts' } }
    mkdirSync(this.folder)
    writeFileSync(join(this.folder, 'package.json'), JSON.stringify(manifest))
    writeFileSync(this.#notes, '')
  }

  /** Returns the file. @param library the specifier of its greenroom; default this checkout's */
  write(workflows: Edition['workflows'], more: Partial<Edition> = {}, library?: string): string {
    const source = withComputedImport(SOURCE, library && `String('${library}')`)
    writeFileSync(this.file, source.replace('EDITION', JSON.stringify({ workflows, notes: this.#notes, ...more })))
    return this.file
  }

  /** The same for a program that joins the mesh. Returns the folder. */
  writeProgram(workflows: Edition['workflows'], more: Partial<Edition> = {}, library?: string): string {
    this.write(workflows, { main: 'joinMesh', ...more }, library)
    return this.folder
  }

  effects(): string[] {
    return readFileSync(this.#notes, 'utf8').split('\n').slice(0, -1)
  }
}
