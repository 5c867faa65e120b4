import { fstatSync } from 'node:fs'

/** The numbers of syslog. */
const PRIORITIES = { trace: 7, debug: 7, info: 6, warn: 4, error: 3 } as const

export type Priority = keyof typeof PRIORITIES

let isJournal: boolean | undefined

/** Prepares lines for stderr. If that is systemd's journal, each gets a prefix, which the journal takes as its priority. */
export function withPriority(level: Priority, lines: string): string {
  isJournal ??= isStderrJournal()
  return isJournal ? lines.replaceAll(/^(?=.)/gm, `<${PRIORITIES[level]}>`) : lines
}

/** Children inherit the variable, also those whose output goes elsewhere. So it names the stream's device and inode. */
function isStderrJournal(): boolean {
  const stream = process.env['JOURNAL_STREAM']
  if (stream === undefined) return false
  const { dev, ino } = fstatSync(2, { bigint: true })
  return stream === `${dev}:${ino}`
}
