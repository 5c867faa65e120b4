// The lint rule that makes each timeout of a test pass through `deadline()` exactly once.
import type { CallExpression, Node, ObjectProperty, VariableDeclarator } from 'oxc-parser'

/** Options that take real milliseconds, in vitest, Node and Playwright. */
const OPTION = /^(timeout|testTimeout|hookTimeout)$/
/** vitest's functions that take a timeout after their callback. */
const TEST = /^(test|it|describe)$/
const HOOK = /^((before|after|around)(All|Each)|onTest(Finished|Failed))$/
/** The tests' own functions that scale the milliseconds that they get. */
const SCALING = /^(deadline|eventually|within|pollSlowly|waitForLine|waitForExit|expectNothingLeft)$/
/** Imported constants whose definitions call `deadline()`. */
const SCALED_IMPORTS = ['INSTALL_MS']

interface RuleContext {
  report(problem: { node: Node; message: string }): void
}

interface Visitors {
  VariableDeclarator(node: VariableDeclarator): void
  'ObjectExpression > Property'(node: ObjectProperty): void
  CallExpression(node: CallExpression): void
}

/** Reports a timeout that does not follow the machine's speed, and one that is scaled twice. */
export function checkScaledTimeouts(context: RuleContext): Visitors {
  const scaledVariables = new Set(SCALED_IMPORTS)

  function isScaled(node: Node): boolean {
    if (node.type === 'Identifier') return scaledVariables.has(node.name)
    if (node.type === 'BinaryExpression') return isScaled(node.left) || isScaled(node.right)
    if (node.type === 'ConditionalExpression') return isScaled(node.consequent) && isScaled(node.alternate)
    return node.type === 'CallExpression' && lastName(node.callee) === 'deadline'
  }

  function requireScaled(node: Node): void {
    if (!isScaled(node)) context.report({ node, message: 'Scale this timeout to the machine with deadline().' })
  }

  return {
    VariableDeclarator({ id, init }) {
      if (id.type !== 'Identifier' || init === null) return
      if (isScaled(init)) scaledVariables.add(id.name)
      else scaledVariables.delete(id.name)
    },
    'ObjectExpression > Property'({ key, value }) {
      if (OPTION.test(lastName(key))) requireScaled(value)
    },
    CallExpression(call) {
      const timeout = trailingTimeout(call)
      if (timeout !== undefined) requireScaled(timeout)
      const name = lastName(call.callee)
      if (!SCALING.test(name)) return
      for (const node of call.arguments.filter(isScaled))
        context.report({ node, message: `${name}() would scale this again: pass milliseconds on an idle machine.` })
    },
  }
}

/** The argument after the callback of a test or a hook. */
function trailingTimeout({ callee, arguments: [, second, third] }: CallExpression): Node | undefined {
  const name = firstName(callee)
  if (HOOK.test(name)) return second
  if (!TEST.test(name) || second?.type === 'ObjectExpression') return undefined
  return third?.type.endsWith('FunctionExpression') === true ? undefined : third
}

/** `test` for `test.skipIf(a).each(b)`. */
function firstName(node: Node): string {
  if (node.type === 'CallExpression') return firstName(node.callee)
  return node.type === 'MemberExpression' ? firstName(node.object) : lastName(node)
}

/** `waitForLine` for `program.waitForLine`. */
function lastName(node: Node): string {
  if (node.type === 'MemberExpression') return lastName(node.property)
  return node.type === 'Identifier' ? node.name : ''
}
