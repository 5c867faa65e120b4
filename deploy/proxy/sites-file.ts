import { readFile } from 'node:fs/promises'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { unlessMissing } from '../../node/files/private-files.ts'
import { replaceTextFile } from '../../node/files/replace-file.ts'
import * as shape from '../../node/input/shapes.ts'
import { CADDYFILE_HEADER, caddyfileOf } from './caddyfile.ts'
import type { CaddySite } from './directives.ts'
import { SITES } from './sites.ts'

/** Begins the comment that holds the sites as data, so that a restart knows them while the mesh is away. */
const SITES_COMMENT = '# sites: '

const DIRECTIVES = shape.list(shape.object({ directives: shape.optional(shape.string) }))

/** The file from which Caddy reads the sites when it starts. Each method can throw `NOT_OUR_CONFIG` and `NOT_WRITTEN`. */
export class SitesFile {
  sites: readonly CaddySite[]
  readonly #path: string

  static async open(path: string): Promise<SitesFile> {
    const text = await readOwnFile(path)
    const encoded = text?.split('\n').findLast((line) => line.startsWith(SITES_COMMENT)) ?? ''
    const json = Buffer.from(encoded.slice(SITES_COMMENT.length), 'base64').toString()
    const directives = shape.tryReadJson(DIRECTIVES, json)
    const sites = shape.tryReadJson(SITES, json)?.map((site, index) => ({ ...site, ...directives?.[index] }))
    return new SitesFile(path, sites ?? [])
  }

  private constructor(path: string, sites: readonly CaddySite[]) {
    this.#path = path
    this.sites = sites
  }

  /** Caddy does not start while a file that it imports by name is missing. */
  async createIfMissing(): Promise<void> {
    if (!(await readOwnFile(this.#path))) await this.save(this.sites)
  }

  async save(sites: readonly CaddySite[]): Promise<void> {
    // In base64, no name can end the comment or hold a placeholder.
    const text = `${caddyfileOf(sites)}\n${SITES_COMMENT}${Buffer.from(JSON.stringify(sites)).toString('base64')}\n`
    if ((await readOwnFile(this.#path)) !== text) writeOwnFile(this.#path, text)
    this.sites = sites
  }
}

/** @throws GreenroomError `NOT_OUR_CONFIG` */
async function readOwnFile(file: string): Promise<string | undefined> {
  const text = await unlessMissing(readFile(file, 'utf8'))
  if (text === undefined || text.trim() === '' || text.startsWith(CADDYFILE_HEADER)) return text
  const cure = 'give --file another path, and import that one into yours'
  throw new GreenroomError('NOT_OUR_CONFIG', `${file} was not written by greenroom, and stays as it is: ${cure}`)
}

/** @throws GreenroomError `NOT_WRITTEN` */
function writeOwnFile(file: string, text: string): void {
  try {
    replaceTextFile(file, text)
  } catch (cause) {
    const message = `${file} cannot be written (${describeError(cause)}): free some space, or give another --file`
    throw new GreenroomError('NOT_WRITTEN', message, { cause })
  }
}
