import type * as Msgpackr from 'msgpackr'
// @ts-expect-error This build of msgpackr ships no types. Its API is that of the main build.
import build from 'msgpackr/index-no-eval'

// msgpackr keeps extensions in one table for each build. Using a build other than the main one keeps our extensions and
// the embedding program's apart. This build also compiles no code from a peer's keys, and loads no native addon.
export const { addExtension, Packr, RESET_BUFFER_MODE, REUSE_BUFFER_MODE, Unpackr } = build as typeof Msgpackr
