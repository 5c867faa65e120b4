const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i))

const shipment = (i: number): object => ({
  id: `shipment-${i}`,
  express: i % 4 === 0,
  weight: i * 1.13,
  status: 'waiting for the carrier',
  recipient: { id: i, town: 'Malmö', labels: ['retail', 'north'] },
  parcels: list(3, (n) => ({ code: `p-${i}-${n}`, items: n + 1, value: 4.35 * (n + 1) })),
})

/** A comment of 70 to 230 characters. */
const comment =
  (phrase: string) =>
  (i: number): object => {
    const words = phrase.split(' ')
    const text = list(60, (n) => words[(i + n * n) % words.length]).join(' ')
    // Parsed like real input, because a slice of another string is slower to read.
    return JSON.parse(
      JSON.stringify({ id: i, by: `reader-${i % 50}`, text: text.slice(0, 70 + ((i * 37) % 161)), votes: i % 9 }),
    ) as object
  }

/** An object with some of ten optional fields, chosen by the bits of `i`. */
const withOptionalFields = (i: number): object =>
  Object.fromEntries(list(10, (bit) => [`field${bit}`, i] as const).filter((_, bit) => (i >> bit) & 1))

/** The values that the codec rows echo. */
export const VALUES = {
  'records-20': () => list(20, shipment),
  'records-1000': () => list(1_000, shipment),
  'records-20000': () => list(20_000, shipment),
  texts: () => list(1_500, comment('our team found the second chapter clear and would read more of it')),
  'texts-accents': () => list(1_500, comment('notre équipe a trouvé le deuxième chapitre très clair et le relira')),
  dictionary: () => Object.fromEntries(list(10_000, (i) => [`user-${i}`, i])),
  text: () => 'A line of a long report, with one é.\n'.repeat(27_000),
  floats: () => Float64Array.from(list(100_000, Math.sqrt)),
  'key-sets': () => list(4_000, withOptionalFields),
  'unique-keys': () => list(2_000, (i) => ({ [`name${i}`]: 'x', [`count${i}`]: i, [`seen${i}`]: true })),
} as const

export type ValueName = keyof typeof VALUES
