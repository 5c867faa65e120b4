import { afterEach, beforeEach, describe } from 'vitest'
import { type JoinedMesh, joinMesh, type StartMethod } from '../../../index.ts'
import { warmedUp } from '../../support/warmed-up.ts'

/** Tests that hold for every start method. They run in a root that uses that method by default. */
export type Suite = (startMethod: StartMethod) => void

/** CI runs the `sample` for every start method and the `rest` for processes. The release tier completes the set. */
export interface Suites {
  readonly sample: readonly Suite[]
  readonly rest: readonly Suite[]
}

export function describeForCi({ sample, rest }: Suites): void {
  describeFor(['process'], [...sample, ...rest])
  describeFor(['warm', 'thread'], sample)
}

export function describeForRelease({ rest }: Suites): void {
  describeFor(['warm', 'thread'], rest)
}

function describeFor(methods: readonly StartMethod[], suites: readonly Suite[]): void {
  describe.each(methods)('actors started by %s', (startMethod) => {
    let mesh: JoinedMesh
    beforeEach(async () => {
      mesh = await joinMesh({ name: 'root', logLevel: 'error', startMethod })
      if (startMethod === 'warm') await warmedUp()
    })
    afterEach(async () => await mesh.leave())
    for (const suite of suites) suite(startMethod)
  })
}
