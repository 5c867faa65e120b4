// Runs on import, before any dependency. With these launchers a program would fail inside a dependency, or never reach run().
import { readFileSync } from 'node:fs'

if (isBrokenByBundler())
  throw new Error(
    'greenroom cannot run from inside this bundle: mark it as external (esbuild: --format=esm --external:greenroom)',
  )

const skipped = programSkippedByPm2()
if (skipped !== undefined)
  process.stderr.write(
    `greenroom: pm2 imports ${skipped} from a wrapper, so import.meta.main is false and the code under it does not run. ` +
      `Start it with: pm2 start node --name app -- ${JSON.stringify(skipped)}. ` +
      'For cluster mode, use an entry file that does not test import.meta.main.\n',
  )

/** A CommonJS bundle has no `import.meta`. In an ES module bundle, esbuild's `require` throws, and dependencies need it. */
function isBrokenByBundler(): boolean {
  if (typeof import.meta.url !== 'string') return true
  try {
    if (typeof require === 'function') require('node:fs')
    return false
  } catch {
    return true
  }
}

function programSkippedByPm2(): string | undefined {
  const program = process.env['pm_exec_path']
  if (program === undefined || !/ProcessContainer(Fork)?\.js$/.test(process.argv[1] ?? '')) return undefined
  try {
    const source = readFileSync(program, 'utf8')
    // A program that reads pm2's variables has handled this itself.
    return source.includes('import.meta.main') && !/\bpm_(id|exec_path)\b/.test(source) ? program : undefined
  } catch {
    return undefined
  }
}
