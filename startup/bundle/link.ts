// A program in the boot bundle. It prints the installed packages as one script, or the reason why it cannot.
import { type Entries, linkPackages } from './link-packages.ts'

/** The build replaces it. */
declare const ENTRIES: Entries

try {
  process.stdout.write(linkPackages(import.meta.dirname, ENTRIES, process.argv[2] !== '--portable'))
} catch (error) {
  console.error((error as Error).message)
  process.exitCode = 1
}
