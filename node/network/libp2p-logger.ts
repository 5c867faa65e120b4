import type { ComponentLogger, Logger } from '@libp2p/interface'

const silence = (): void => {}
export const silentLogger: Logger = Object.assign((): void => {}, {
  enabled: false,
  error: silence,
  trace: silence,
  newScope: () => silentLogger,
})

/**
 * Gives libp2p a silent logger unless `DEBUG` is set.
 *
 * libp2p creates three loggers per component, connection and stream. Each inspects the terminal, which adds
 * milliseconds to start-up.
 */
export function libp2pLogger(): { readonly logger?: ComponentLogger } {
  return process.env['DEBUG'] ? {} : { logger: { forComponent: () => silentLogger } }
}
