// The project's own lint rules. oxlint.config.ts turns them on.
import { checkImportOrder } from './import-order.ts'
import { checkReleaseNumbers } from './lint-releases.ts'
import { checkScaledTimeouts } from './lint-timeouts.ts'

/** The part of a syntax tree's node that the rules read. */
interface SyntaxNode {
  readonly type: string
  readonly parent: SyntaxNode
  /** Set in a `for` statement: its condition. */
  readonly test?: SyntaxNode | null
}

interface RuleContext {
  report(problem: { node: SyntaxNode; message: string }): void
}

type Visitors = Record<string, (node: SyntaxNode) => void>

/** Forbids the comma operator, and any use of an assignment's value. Both hide an effect inside another statement. */
function checkOneEffect(context: RuleContext): Visitors {
  return {
    SequenceExpression(node) {
      context.report({ node, message: 'Do not use the comma operator: give each effect a statement of its own.' })
    },
    AssignmentExpression(node) {
      if (standsAlone(node)) return
      context.report({ node, message: 'Do not use the value of an assignment: make it a statement of its own.' })
    },
  }
}

function standsAlone(assignment: SyntaxNode): boolean {
  const { parent } = assignment
  if (parent.type === 'ForStatement') return parent.test !== assignment
  return parent.type === 'ExpressionStatement'
}

export default {
  meta: { name: 'greenroom' },
  rules: {
    'import-order': { create: checkImportOrder },
    'no-release-numbers': { create: checkReleaseNumbers },
    'one-effect': { create: checkOneEffect },
    'scaled-timeouts': { create: checkScaledTimeouts },
  },
}
