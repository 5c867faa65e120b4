// The lint rule that keeps the knowledge of earlier releases in the files that read what they have stored.

/** A release's number, but no part of an IP address or of a protocol's id. */
const RELEASE = /(?<![\w./])0\.[1-9]\d*\.\d+(?!\.?\w|\/)/g

interface RuleContext {
  readonly sourceCode: { readonly text: string }
  report(problem: { node: { range: [number, number] }; message: string }): void
}

/** Reports a release's number in code and in comments. */
export function checkReleaseNumbers(context: RuleContext): { Program(): void } {
  return {
    Program() {
      for (const { 0: number, index } of context.sourceCode.text.matchAll(RELEASE)) {
        const message = `Only a reader of stored formats may name release ${number}. Peers have the last release or a newer one.`
        context.report({ node: { range: [index, index + number.length] }, message })
      }
    },
  }
}
