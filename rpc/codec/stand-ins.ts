// Plain objects that stand for instances, such as a step's copy of its result.

/** Undefined until there is one, so that other programs pay for no look-up. */
let standIns: WeakMap<object, string> | undefined

/** Has the codec refuse a plain object that stands for an instance. @param why describes it, and names the cure */
export function markStandIn(object: object, why: string): void {
  standIns ??= new WeakMap()
  standIns.set(object, why)
}

export function describeStandIn(object: object): string | undefined {
  return standIns?.get(object)
}
