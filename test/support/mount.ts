import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'

export const newSecret = (): string => randomBytes(32).toString('hex')

/** A secret that is laid out and updated as the kubelet does it. */
export class Mount {
  readonly file: string
  readonly #folder: string

  constructor(folder: string, content: string | Buffer) {
    this.#folder = folder
    this.file = join(folder, 'secret')
    mkdirSync(folder, { recursive: true })
    this.update(content)
    symlinkSync('..data/secret', this.file)
  }

  update(content: string | Buffer): void {
    const version = mkdtempSync(join(this.#folder, '..version'))
    writeFileSync(join(version, 'secret'), content, { mode: 0o444 })
    symlinkSync(basename(version), join(this.#folder, '..new'))
    renameSync(join(this.#folder, '..new'), join(this.#folder, '..data'))
  }
}
