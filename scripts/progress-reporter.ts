import { relative } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'

/** Prints a line as each test file ends, with its failures and skips, so that a long run shows where it is. */
export default class ProgressReporter implements Reporter {
  #total = 0
  #done = 0

  onTestRunStart(files: readonly unknown[]): void {
    this.#total = files.length
  }

  onTestModuleEnd(file: TestModule): void {
    const count = `${++this.#done}/${this.#total}`.padStart(7)
    const seconds = (file.diagnostic().duration / 1000).toFixed(1).padStart(6)
    console.log(`${file.ok() ? 'ok    ' : 'FAILED'} ${count} ${seconds} s  ${relative('.', file.moduleId)}`)
    for (const test of file.children.allTests()) {
      const result = test.result()
      if (result.state === 'failed')
        console.log(`       failed: ${test.fullName}: ${result.errors[0]?.message.slice(0, 500)}`)
      if (result.state === 'skipped') console.log(`       skipped: ${test.fullName} ${result.note ?? ''}`)
    }
  }
}
