// Spawn orders and deployments name their code with these. They are apart from shipped.ts, because the public types
// import that file and must not depend on valibot's.
import * as v from '../../node/input/shapes.ts'

export const versionShape: v.Shape<string> = v.pattern('the id of a version', /^[0-9a-f]{64}$/)
export const projectShape: v.Shape<string> = v.pattern('the URL of a folder', /^file:\/\/[!-~]{0,16384}\/$/)
