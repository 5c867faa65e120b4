// Shipping has its own scanner and resolver. On real code, they must agree with a parser and with Node.
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync, realpathSync } from 'node:fs'
import { isBuiltin, stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { type AnyNode, parse } from 'acorn'
import { expect, test } from 'vitest'
import { findImports, type Import } from '../../../../features/code/scan/find-imports.ts'
import { isRecord, Resolver } from '../../../../features/code/scan/resolver.ts'
import { checkout } from '../../../support/installed.ts'
import type { Request } from './fixtures/node-resolve.ts'

/** TypeScript with type and lazy imports, ES modules, and CommonJS. */
const SAMPLES = [
  '{features,deploy,startup}/**/*.ts',
  'node_modules/libp2p/dist/src/**/*.js',
  'node_modules/{pg,ws}/lib/**/*.js',
  'node_modules/debug/src/*.js',
]

const CALLEES = new Map<string, Import['kind']>([
  ['import.meta.resolve', 'import'],
  ['require', 'require'],
  ['require.resolve', 'require'],
  ['createRequire(import.meta.url)', 'require'],
  ['createRequire(import.meta.url).resolve', 'require'],
])

function filesOf(pattern: string): string[] {
  const files = globSync(pattern, { cwd: checkout }).map((file) => realpathSync(join(checkout, file)))
  if (files.length === 0) throw new Error(`no file matches ${pattern}`)
  return files
}

function* nodesOf(tree: unknown): Generator<AnyNode> {
  if (typeof tree !== 'object' || tree === null) return
  if ('type' in tree) yield tree as AnyNode
  for (const child of Object.values(tree)) yield* nodesOf(child)
}

function literalImport(node: AnyNode | null | undefined, kind: Import['kind'] | undefined): Import[] {
  if (kind === undefined || node?.type !== 'Literal' || typeof node.value !== 'string') return []
  return [{ specifier: node.value, kind }]
}

function parsedImports(source: string, file: string): Import[] {
  const code = file.endsWith('.ts') ? stripTypeScriptTypes(source) : source
  const tree = parse(code, { ecmaVersion: 'latest', sourceType: 'module', allowReturnOutsideFunction: true })
  return [...nodesOf(tree)].flatMap((node) => {
    if (node.type === 'CallExpression')
      return literalImport(node.arguments[0], CALLEES.get(code.slice(node.callee.start, node.callee.end)))
    return 'source' in node ? literalImport(node.source, 'import') : []
  })
}

function sorted(imports: readonly Import[]): string[] {
  return imports.map(({ kind, specifier }) => `${kind} ${specifier}`).toSorted()
}

/** The main entry and the listed subpaths of each installed package, by `import` and by `require`. */
function requestsOfPackages(): Request[] {
  const from = join(realpathSync(checkout), 'index.ts')
  return filesOf('node_modules/{*,@*/*}/package.json').flatMap((file) => {
    const name = file.slice(file.lastIndexOf('/node_modules/') + '/node_modules/'.length, -'/package.json'.length)
    const { exports } = JSON.parse(readFileSync(file, 'utf8')) as { exports?: unknown }
    const subpaths = Object.keys(isRecord(exports) ? exports : {}).filter((key) => /^\.\/[^*]*[^*/]$/.test(key))
    const specifiers = [name, `${name}/package.json`, ...subpaths.slice(0, 10).map((key) => name + key.slice(1))]
    return specifiers.flatMap((specifier) =>
      (['import', 'require'] as const).map((kind) => ({ specifier, kind, from })),
    )
  })
}

async function requestsOfSamples(): Promise<Request[]> {
  const requests: Request[] = []
  for (const from of SAMPLES.flatMap(filesOf)) {
    const { imports } = await findImports(readFileSync(from, 'utf8'), from)
    requests.push(...imports.map((one) => ({ ...one, from })))
  }
  return requests
}

function resolveWithNode(requests: readonly Request[]): (string | null)[] {
  const program = join(import.meta.dirname, 'fixtures/node-resolve.ts')
  const output = execFileSync(process.execPath, ['--experimental-import-meta-resolve', '--no-warnings', program], {
    input: JSON.stringify(requests),
    encoding: 'utf8',
    maxBuffer: Infinity,
  })
  return JSON.parse(output) as (string | null)[]
}

test.each(SAMPLES)('the scan finds the imports that acorn finds in %s', async (pattern) => {
  for (const file of filesOf(pattern)) {
    const source = readFileSync(file, 'utf8')
    const { imports } = await findImports(source, file)
    expect({ file, imports: sorted(imports) }).toEqual({ file, imports: sorted(parsedImports(source, file)) })
  }
})

test('the resolver finds the files that Node finds', async () => {
  const requests = [...requestsOfPackages(), ...(await requestsOfSamples())].filter(
    ({ specifier }) => !isBuiltin(specifier),
  )
  const resolver = new Resolver()
  const expected = resolveWithNode(requests)
  const results = requests.map((request, index) => ({
    ...request,
    ours: resolver.fileOf(request, request.from) ?? null,
    node: expected[index],
  }))
  expect(results.filter(({ ours, node }) => ours !== node)).toEqual([])
})
