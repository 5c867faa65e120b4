// Prints the URL that `node --import` takes to run a program from the bundle. It first builds the bundle if a source has
// changed. If there is none, it prints nothing, and programs load the sources.
import { pathToFileURL } from 'node:url'
import { findBootFile } from '../nursery/process/child-entry.ts'

const boot = await findBootFile()
if (boot !== undefined) console.log(new URL('./bundled.mjs', pathToFileURL(boot)).href)
