// Prints log lines from a parent and its child at the 'trace' level, which includes greenroom's own lines.
import { currentActor, expose, getConsoleLog, openNursery, run } from 'greenroom'

export function whisper(): void {
  currentActor().log.trace('a line from the child')
}
expose(import.meta, { whisper })

if (import.meta.main) {
  const log = getConsoleLog('trace')
  await run(() =>
    openNursery(async (nursery) => {
      log.info('a line from the parent')
      const child = await nursery.runInActor('child', whisper)
      await child.result()
      log.trace('the child has whispered')
    }),
  )
}
