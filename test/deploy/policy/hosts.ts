import type { Host } from '../../../deploy/policy/placement.ts'

export function hostNamed(name: string, fields: Partial<Host> = {}): Host {
  const id = fields.id ?? `id of ${name}`
  return { name, id, root: id, tags: [], groups: [], modules: [], version: null, status: 'up', ...fields }
}
