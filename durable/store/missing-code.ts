// How a timer's `error` says that no replica had the code to run it. Such a failure uses no attempt. These texts are
// part of the stored format, so do not reword them.

const LACKED_CODE = /^the state of "|^the arguments for "|^NotExposed: '[\w.-]+' has no function '/

export function missingFunctionText(kind: string, name: string): string {
  return `NotExposed: '${kind}' has no function '${name}': give it one, or clear the timer`
}

/** @param version the row's @param migrations those that the replica has */
export function missingMigrationText(path: string, version: number, migrations: number): string {
  return `the state of ${JSON.stringify(path)} has version ${version}, but this code has migrations up to ${migrations}: run the newer code`
}

export function missingArgumentsText(name: string, version: number, migrations: number): string {
  return `the arguments for ${JSON.stringify(name)} have version ${version}, but this code has migrations up to ${migrations}: run the newer code`
}

export function isLackedCodeText(error: string): boolean {
  return LACKED_CODE.test(error)
}
