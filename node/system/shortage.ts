import { isError } from '../errors/is-error.ts'

/** What to do when the system has too little of something to open a file or start a process, by error code. */
const CURES: ReadonlyMap<unknown, string> = new Map(
  Object.entries({
    EMFILE: 'too many files are open in this process, raise that limit (ulimit -n)',
    ENFILE: 'too many files are open on this machine, raise that limit (sysctl fs.file-max)',
    EAGAIN: 'this user has too many processes, raise that limit (ulimit -u)',
    ENOMEM: 'this machine has too little free memory, stop other programs or start fewer actors',
  }),
)

/** The cure if an error, or its cause, says that descriptors, processes or memory have run out. */
export function shortageOf(error: unknown): string | undefined {
  if (!isError(error)) return undefined
  const { code, message, cause } = error as NodeJS.ErrnoException
  // A worker thread names the system's code only in its message.
  const name = code === 'ERR_WORKER_INIT_FAILED' ? /\bE[A-Z]+\b/.exec(message)?.[0] : code
  return CURES.get(name) ?? CURES.get((cause as NodeJS.ErrnoException | undefined)?.code)
}
