import { warnRarely } from '../../node/actor/warn-rarely.ts'

/** A server that returns a stream from its handler would answer `{}`. It is no error, because loggers make JSON of anything. */
export function warnOfJson(): void {
  warnRarely(
    warnOfJson,
    'rpc',
    'a stream was turned into JSON, which has none of its items: use Readable.from(stream) or await Array.fromAsync(stream)',
  )
}
