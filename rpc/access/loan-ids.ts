// Suffixes of function ids. No exposed function has a second '#'.

/** Ends the id of a call that lends portals. Its last argument lists them. */
export const LENDS_PORTALS = '#portals'

/** The id with which a borrower calls a function through the lender. */
export function borrowedId(functionId: string, token: string): string {
  return `${functionId}#loan=${token}`
}

export function readBorrowedId(id: string): { readonly functionId: string; readonly token: string } | undefined {
  const [, functionId, token] = /^([^#]+#[^#]+)#loan=([^#]+)$/.exec(id) ?? []
  return functionId === undefined || token === undefined ? undefined : { functionId, token }
}
