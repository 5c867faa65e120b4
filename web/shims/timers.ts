import { setImmediate as schedule } from './globals.ts'

export async function setImmediate(): Promise<void> {
  await new Promise<void>((resolve) => schedule(resolve))
}
