// Preloaded into the web demo's programs. The IPC channel closes however the demo ends, and they then stop too.
import { isMainThread } from 'node:worker_threads'

const stop = (): void => void process.kill(process.pid, 'SIGTERM')

if (isMainThread) {
  if (!process.connected) stop()
  process.once('disconnect', stop)
  process.channel?.unref()
}
