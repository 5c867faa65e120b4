import { expect, test } from 'vitest'
import { replicaMutations } from '../replicas/mutations.ts'
import { mutatedText } from './load-mutant.ts'
import { mutations } from './mutations.ts'

// Mutants run only before a release, so a change of the core would break them unnoticed.
test('the text of every mutant is in its file of the core, once', () => {
  for (const change of [...mutations, ...replicaMutations]) expect(() => mutatedText(change)).not.toThrow()
})
