/** Measures the round trips per second of `inFlight` concurrent loops, for about `windowMs`. */
export async function ratePerSecond(
  inFlight: number,
  windowMs: number,
  once: () => Promise<unknown>,
): Promise<{ rate: number; done: number }> {
  const start = performance.now()
  let done = 0
  const loop = async (): Promise<void> => {
    do {
      await once()
      done += 1
    } while (performance.now() - start < windowMs)
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  return { rate: (done * 1_000) / (performance.now() - start), done }
}

/** One round trip after another for about `windowMs` and until `isDone`, with the microseconds of each. */
export async function roundTrips(
  windowMs: number,
  once: () => Promise<unknown>,
  isDone: () => boolean = () => true,
): Promise<{ rate: number; ms: number; us: number[] }> {
  const us: number[] = []
  const start = performance.now()
  for (let before = start; before - start < windowMs || !isDone();) {
    await once()
    const after = performance.now()
    us.push((after - before) * 1_000)
    before = after
  }
  const ms = performance.now() - start
  return { rate: (us.length * 1_000) / ms, ms, us }
}

/** The rate of one kind of call, and its ratio to another's. The order of the turns cancels a steady change in speed. */
export async function compareRates(
  inFlight: number,
  windowMs: number,
  measured: () => Promise<unknown>,
  base: () => Promise<unknown>,
): Promise<{ rate: number; times: number }> {
  const rates: number[] = []
  for (const call of [measured, base, base, measured])
    rates.push((await ratePerSecond(inFlight, windowMs / 2, call)).rate)
  const rate = (rates[0]! + rates[3]!) / 2
  return { rate, times: rate / ((rates[1]! + rates[2]!) / 2) }
}
