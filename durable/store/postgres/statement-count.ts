/** The statements of this process that wait for PostgreSQL. `checkWorkflows` skips no time meanwhile. */
export const statementCount = { open: 0 }
