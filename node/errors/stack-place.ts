const FOREIGN = /[\\/]node_modules[\\/]|[( ]node:/

/** Whether a line of a stack is in an installed package, or in Node. */
function isInPackage(frame: string): boolean {
  return FOREIGN.test(frame)
}

/** The file name and line of the first frame in the program's own code. */
export function placeInProgram(stack: string | undefined): string | undefined {
  return placeOf(framesOf(stack).find((frame) => !isInPackage(frame)))
}

/** The same, or else those of the first frame. */
export function placeIn(stack: string | undefined): string | undefined {
  return placeInProgram(stack) ?? placeOf(framesOf(stack)[0])
}

function framesOf(stack: string | undefined): string[] {
  if (typeof stack !== 'string') return []
  return stack.split('\n').filter((line) => line.startsWith('    at ') && /:\d+\)?$/.test(line))
}

function placeOf(frame: string | undefined): string | undefined {
  return /([^\\/( ]+:\d+):\d+\)?$/.exec(frame?.slice(-200) ?? '')?.[1]
}
