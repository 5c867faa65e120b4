import { readFileSync } from 'node:fs'
import type { Debugger } from 'node:inspector'
import { SourceMap, type SourceMapPayload } from 'node:module'
import { isAbsolute, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { MAX_DEBUG_FRAMES } from '../limits.ts'
import type { AgentConfig, Frame, FrameView, RawStack } from '../protocol.ts'
import { ShippedPaths } from './shipped-paths.ts'

const PACKAGES = `${sep}node_modules${sep}`
const STACK_LINE = /^\s+at (?:async )?(?:(.*?) \()?(.+?):(\d+):(\d+)\)?$/gm
/** Maximum characters shown of a source line. Minified code has very long ones. */
const LINE_CHARACTERS = 500

interface LoadedMap {
  readonly map: SourceMap
  /** The file of each source that the map names. */
  readonly files: ReadonlyMap<string, string>
}

/** Where an actor's code lies. */
export type CodePlaces = Pick<AgentConfig, 'hidden' | 'shipped'>

/** Maps the actor's scripts to the user's source files. Frames of shipped code have the user's own paths. */
export class Sources {
  readonly #hidden: readonly string[]
  readonly #shipped: ShippedPaths | undefined
  readonly #fileOfScript = new Map<string, string>()
  readonly #mapUrls = new Map<string, string>()
  readonly #maps = new Map<string, LoadedMap | undefined>()
  /** By the file of a frame. */
  readonly #texts = new Map<string, string>()

  constructor({ hidden, shipped }: CodePlaces) {
    this.#hidden = hidden
    this.#shipped = shipped && new ShippedPaths(shipped)
  }

  add({ scriptId, url, sourceMapURL }: Debugger.ScriptParsedEventDataType): void {
    if (url === '') return
    const file = pathOf(url)
    this.#fileOfScript.set(scriptId, file)
    if (sourceMapURL) this.#mapUrls.set(file, sourceMapURL)
    if (isAbsolute(file)) this.#shipped?.addLoaded(file)
  }

  fileOf({ location }: Debugger.CallFrame): string {
    return this.#fileOfScript.get(location.scriptId) ?? ''
  }

  /** Whether a file is greenroom's own. */
  isHidden(file: string): boolean {
    return this.#hidden.some((folder) => file.startsWith(folder))
  }

  /** Selects the user's frames. Those in packages count only if there are no others, as in an installed actor module. */
  select<T>(frames: readonly T[], fileOf: (frame: T) => string): T[] {
    const visible = frames.filter((frame) => isAbsolute(fileOf(frame)) && !this.isHidden(fileOf(frame)))
    const own = visible.filter((frame) => !fileOf(frame).includes(PACKAGES))
    return (own.length > 0 ? own : visible).slice(0, MAX_DEBUG_FRAMES)
  }

  /** Patterns of the scripts that a step from this file passes through. */
  skippedFrom(file: string): string[] {
    const folders = this.#hidden.flatMap((folder) => [folder, pathToFileURL(folder).href])
    const own = folders.map((folder) => `^${RegExp.escape(folder)}`)
    return ['^node:', ...own, ...(file.includes(PACKAGES) ? [] : ['node_modules'])]
  }

  frameOf(frame: Debugger.CallFrame): Frame {
    const { lineNumber, columnNumber = 0 } = frame.location
    return this.#original(frame.functionName, this.fileOf(frame), lineNumber, columnNumber)
  }

  framesIn({ text, isMapped }: RawStack): Frame[] {
    return this.select([...text.matchAll(STACK_LINE)], (match) => this.#storedFile(match[2]!)).map(
      ([, name = '', url, line, column]) =>
        isMapped
          ? { name, file: this.#shownFile(this.#storedFile(url!)), line: Number(line) }
          : this.#original(name, this.#storedFile(url!), Number(line) - 1, Number(column) - 1),
    )
  }

  /** The lines around a frame; none if its file cannot be read. */
  excerpt({ file, line }: Frame, radius: number): Pick<FrameView, 'source' | 'firstLine'> {
    const firstLine = Math.max(1, line - radius)
    try {
      const text = this.#texts.getOrInsertComputed(file, () => readFileSync(this.#storedFile(file), 'utf8'))
      const lines = text.trimEnd().split(/\r\n|[\r\n\u2028\u2029]/)
      return {
        firstLine,
        source: lines.slice(firstLine - 1, line + radius).map((one) => one.slice(0, LINE_CHARACTERS)),
      }
    } catch {
      return { firstLine, source: [] }
    }
  }

  /** `line` and `column` count from 0. */
  #original(name: string, file: string, line: number, column: number): Frame {
    const loaded = this.#maps.getOrInsertComputed(file, () => this.#loadMap(file))
    const entry = loaded?.map.findEntry(line, column)
    if (entry === undefined || !('originalSource' in entry) || entry.originalSource === undefined)
      return { name, file: this.#shownFile(file), line: line + 1 }
    return {
      name,
      file: loaded?.files.get(entry.originalSource) ?? this.#shownFile(file),
      line: entry.originalLine + 1,
    }
  }

  #shownFile(file: string): string {
    return this.#shipped?.show(file) ?? file
  }

  /** @param shown a path or a URL, from a frame or from `error.stack` */
  #storedFile(shown: string): string {
    return pathOf(this.#shipped?.stored(shown) ?? shown)
  }

  #loadMap(file: string): LoadedMap | undefined {
    const given = this.#mapUrls.get(file)
    if (given === undefined) return undefined
    try {
      const inline = /^data:([^,]*),(.*)$/s.exec(given)
      const base = new URL(inline === null ? given : '', pathToFileURL(file))
      const payload = JSON.parse(
        inline === null ? readFileSync(base, 'utf8') : decodeData(inline[1]!, inline[2]!),
      ) as SourceMapPayload
      const root = payload.sourceRoot ? payload.sourceRoot.replace(/\/?$/, '/') : ''
      const files = new Map<string, string>()
      for (const [index, source] of payload.sources.entries()) {
        if (source === null) continue
        const path = this.#shownFile(isAbsolute(source) ? source : pathOf(new URL(root + source, base).href))
        files.set(source, path)
        const text = payload.sourcesContent?.[index]
        if (typeof text === 'string') this.#texts.set(path, text)
      }
      return { map: new SourceMap(payload), files }
    } catch {
      // Without a readable map, the generated code is shown.
      return undefined
    }
  }
}

function decodeData(type: string, data: string): string {
  return type.endsWith(';base64') ? Buffer.from(data, 'base64').toString() : decodeURIComponent(data)
}

function pathOf(url: string): string {
  try {
    return url.startsWith('file:') ? fileURLToPath(url) : url
  } catch {
    return url
  }
}
