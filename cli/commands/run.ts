import { spawn } from 'node:child_process'
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { convertProcessSignalToExitCode } from 'node:util'
import { givenStore } from '../durable/given-store.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { bundleOptions } from '../kit/bundle-options.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { openOutput } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import type { ControlOptions } from '../declare/control.ts'

const PASSED_ON = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2'] as const

/** Runs a program with `GREENROOM_MESH` set. Returns its exit code, or 128 plus the signal that killed it. */
export async function runProgram(
  file: string,
  args: readonly string[],
  options: ControlOptions['run'],
): Promise<number> {
  const path = programAt(file)
  const mesh = chooseMesh(options)
  if ((options.mesh ?? options.context) === undefined && args.some((word) => /^--(mesh|context)(=|$)/.test(word)))
    openOutput(false).note(
      `greenroom: options after the file go to the program, so the mesh is '${visible(mesh)}': to choose another, put --mesh before the file`,
    )
  const child = spawn(process.execPath, [...bundleOptions(), path, ...args], {
    stdio: 'inherit',
    env: {
      ...process.env,
      GREENROOM_MESH: mesh,
      ...(options.store !== undefined && { GREENROOM_STORE: givenStore(options.store) }),
      ...(options.debug === true && { GREENROOM_DEBUG: 'on' }),
      ...(options.ship === true && { GREENROOM_SHIP: 'on' }),
      ...(options.staleCode && { GREENROOM_STALE_CODE: options.staleCode }),
    },
  })
  // A terminal signals both processes. The program treats two signals in quick succession as one.
  const passOn = (signal: NodeJS.Signals): void => {
    // A Windows console tells the program itself, and a signal from here would cut its clean-up short.
    if (hasSignals) child.kill(signal)
  }
  for (const signal of PASSED_ON) process.on(signal, passOn)
  try {
    return await new Promise<number>((ended, failed) => {
      child.once('error', failed)
      child.once('exit', (code, signal) => ended(code ?? convertProcessSignalToExitCode(signal!)))
    })
  } finally {
    for (const signal of PASSED_ON) process.off(signal, passOn)
  }
}

function programAt(file: string): string {
  const path = resolve(file)
  const what = statSync(path, { throwIfNoEntry: false })
  if (what?.isFile() === true) return path
  throw new CommandError(
    'NO_PROGRAM',
    EXIT.usage,
    `${path} ${what === undefined ? 'does not exist' : 'is not a file'}: give a JavaScript or TypeScript file that calls run() or joinMesh()`,
  )
}
