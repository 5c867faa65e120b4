import { AsyncQueue } from '../../../node/async/async-queue.ts'
import { LimitExceeded } from '../../../node/errors/errors.ts'
import { MAX_INSPECTOR_BACKLOG } from '../limits.ts'

/** Inspector output that waits for a viewer. The inspector has no backpressure. */
export class Outbox extends AsyncQueue<string> {
  constructor() {
    super(
      { maxSize: MAX_INSPECTOR_BACKLOG, sizeOf: (text) => text.length },
      () => new LimitExceeded('MAX_INSPECTOR_BACKLOG', 'the viewer reads more slowly than the inspector writes'),
    )
  }

  /** An error comes at once, ahead of the backlog. */
  async *read(): AsyncGenerator<string> {
    while (await this.wait()) {
      this.throwIfFailed()
      yield* this.take(1).items
    }
  }
}
