import { unquote } from './unquote.ts'

/** An environment variable without surrounding quotes, spaces or a carriage return; undefined when it is unset or blank. */
export function readEnv(name: string): string | undefined {
  return unquote(process.env[name] ?? '') || undefined
}
