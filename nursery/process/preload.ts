import { inspect } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'

/** `preload` modules. @limit Option */
const MAX_PRELOADED = 16
/** Characters per URL. @limit Telemetry */
const MAX_PRELOAD_URL = 4_096

/** @throws InvalidArgument unless `urls` is a short list of absolute URLs */
export function checkPreload(urls: readonly string[]): readonly string[] {
  if (!Array.isArray(urls) || urls.length > MAX_PRELOADED)
    throw new InvalidArgument(
      `preload must be a list of at most ${MAX_PRELOADED} URLs, got ${inspect(urls, { depth: 0 })}`,
    )
  for (const [i, url] of urls.entries())
    if (typeof url !== 'string' || url.length > MAX_PRELOAD_URL || !URL.canParse(url))
      throw new InvalidArgument(
        `preload[${i}] must be an absolute URL, such as import.meta.resolve('./otel.ts'), got ${inspect(url).slice(0, 200)}`,
      )
  return [...urls]
}
