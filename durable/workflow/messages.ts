/** The functions of a workflow's kind. Sends and timers store these names. Callers reach only those without a `$`. */
export const FUNCTION_NAMES = [
  'start',
  'signal',
  'cancel',
  '$begin',
  '$stop',
  '$tell',
  '$childEnded',
  '$retry',
  '$advance',
  '$longStep',
  '$check',
  '$leave',
  '$misfit',
  '$timer',
  '$slot',
  '$enqueue',
  '$release',
  '$readHead',
] as const

export type FunctionName = (typeof FUNCTION_NAMES)[number]
