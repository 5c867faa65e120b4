import { drawActor } from './draw-actor.ts'
import { EXIT } from '../exit-code.ts'
import { type MeshCommandOptions, withMesh } from '../mesh/with-mesh.ts'
import { readActor } from '../mesh/read-actor.ts'

/** Default timeout in milliseconds. */
const DESCRIBE_MS = 2_000

/** Prints one actor's details. Returns the exit code. */
export async function describe(given: string, options: MeshCommandOptions): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const description = await readActor(meshView, given, options.timeout ?? DESCRIBE_MS)
    if (output.json) await output.document(description)
    else await drawActor(description, output)
    return description.silent === null ? EXIT.done : EXIT.failed
  })
}
