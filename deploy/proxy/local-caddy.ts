import { readFile } from 'node:fs/promises'
import { dirname, matchesGlob, resolve } from 'node:path'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { codeOf, unlessMissing } from '../../node/files/private-files.ts'
import * as shape from '../../node/input/shapes.ts'
import { replaceTextFile } from '../../node/files/replace-file.ts'
import type { CaddyAdmin } from './caddy-admin.ts'
import { block, CADDYFILE_HEADER, caddyfileOf } from './caddyfile.ts'
import { type Site, SITES } from './sites.ts'

/** Begins the comment that holds the sites as data, so that a restart knows them while the mesh is away. */
const SITES_COMMENT = '# sites: '

/** The parts of a configuration that show whose it is. */
const CONFIG = shape.nullable(
  shape.object({
    apps: shape.optional(shape.entries(shape.unchecked())),
    logging: shape.optional(shape.object({ logs: shape.optional(shape.entries(shape.unchecked())) })),
  }),
)

interface Places {
  readonly admin: CaddyAdmin
  /** The file of the sites, which is ours. Absolute. */
  readonly file: string
  /** The user's own Caddyfile, which is never written. It need not exist. Absolute. */
  readonly caddyfile: string
  readonly mesh: string
}

/**
 * Keeps the sites in a file and in a running Caddy. If the user's Caddyfile imports that file, Caddy reloads the user's.
 * Otherwise the sites are Caddy's whole configuration, and it must have had no other.
 */
export class LocalCaddy {
  /** As they are in the file. */
  sites: readonly Site[]
  readonly #places: Places
  /** The text that Caddy last took. */
  #loaded: string | undefined

  /** @throws GreenroomError `NOT_OUR_CONFIG` */
  static async open(places: Places): Promise<LocalCaddy> {
    const text = await readOwnFile(places.file)
    const encoded = text?.split('\n').findLast((line) => line.startsWith(SITES_COMMENT)) ?? ''
    const json = Buffer.from(encoded.slice(SITES_COMMENT.length), 'base64').toString()
    return new LocalCaddy(places, shape.tryReadJson(SITES, json) ?? [])
  }

  private constructor(places: Places, sites: readonly Site[]) {
    this.#places = places
    this.sites = sites
  }

  /**
   * Makes Caddy serve these sites. Returns whether it was given a configuration.
   *
   * @throws GreenroomError `NOT_OUR_CONFIG`, `CADDY_UNREACHABLE`, `CADDY_REFUSED`, `NOT_WRITTEN`
   */
  async serve(sites: readonly Site[]): Promise<boolean> {
    const text = caddyfileOf(sites)
    const hasLoaded = await ((await this.#isImported())
      ? this.#reloadOwners(sites, text)
      : this.#loadAlone(sites, text))
    this.#loaded = text
    return hasLoaded
  }

  /** Caddy reads the file at its next start, so one that it refuses must not stay. */
  async #reloadOwners(sites: readonly Site[], text: string): Promise<boolean> {
    const { admin, caddyfile } = this.#places
    const before = this.sites
    await this.#save(sites)
    if (text === this.#loaded) return false
    try {
      // Caddy reads the file itself, with its own rights and variables.
      await admin.load(`import ${JSON.stringify(caddyfile)}\n`)
      return true
    } catch (error) {
      if (codeOf(error) === 'CADDY_REFUSED') await this.#save(before)
      throw error
    }
  }

  /** An unused logger marks the configuration as ours. After its restart, Caddy has none, and gets the sites again. */
  async #loadAlone(sites: readonly Site[], text: string): Promise<boolean> {
    const { admin, mesh, file, caddyfile } = this.#places
    const mark = `greenroom-${mesh}`
    const config = shape.tryRead(CONFIG, await admin.config())
    const isOurs = config?.logging?.logs?.some(([name]) => name === mark) === true
    if (!isOurs && (config === undefined || (config?.apps?.length ?? 0) > 0)) {
      const cure = `add the line 'import ${file}' to ${caddyfile}, or name the Caddyfile that has it with --caddyfile`
      await this.#save(sites)
      throw new GreenroomError('NOT_OUR_CONFIG', `Caddy has a configuration of its own, which stays as it is: ${cure}`)
    }
    const needsLoad = !isOurs || text !== this.#loaded
    const options = block('', [
      `admin ${admin.address}`,
      ...block(`log ${mark}`, ['output discard', `include ${mark}`]),
    ])
    if (needsLoad) await admin.load(`${options.join('\n').trim()}\n\n${text}`)
    await this.#save(sites)
    return needsLoad
  }

  async #isImported(): Promise<boolean> {
    const { caddyfile, file } = this.#places
    const text = await unlessMissing(readFile(caddyfile, 'utf8'))
    return text !== undefined && importsFile(text, dirname(caddyfile), file)
  }

  async #save(sites: readonly Site[]): Promise<void> {
    const { file } = this.#places
    // In base64, no name can end the comment or hold a placeholder.
    const text = `${caddyfileOf(sites)}\n${SITES_COMMENT}${Buffer.from(JSON.stringify(sites)).toString('base64')}\n`
    if ((await readOwnFile(file)) !== text) writeOwnFile(file, text)
    this.sites = sites
  }
}

/** Whether a Caddyfile has an `import` line that covers a file. @param folder that of the Caddyfile */
export function importsFile(caddyfile: string, folder: string, file: string): boolean {
  const patterns = Array.from(
    caddyfile.matchAll(/^[ \t]*import[ \t]+(?:"(.+?)"|(\S+))/gm),
    (found) => found[1] ?? found[2]!,
  )
  return patterns.some((pattern) => resolve(folder, pattern) === file || matchesGlob(file, resolve(folder, pattern)))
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
