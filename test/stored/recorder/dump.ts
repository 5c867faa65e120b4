// Databases as SQL that one call can run.
import { execFileSync } from 'node:child_process'
import { DatabaseSync } from 'node:sqlite'
import { postgresProgram } from '../../support/postgres.ts'

/** Triggers come after the rows, so that loading fires none. */
export function dumpSqlite(file: string): string {
  using database = new DatabaseSync(file)
  const column = (sql: string): string[] =>
    database
      .prepare(sql)
      .all()
      .map((row) => String(Object.values(row)[0]))
  const insertsOf = (table: string): string[] => {
    const values = column(`select name from pragma_table_info('${table}')`).map((name) => `quote("${name}")`)
    return column(`select 'insert into ${table} values (' || ${values.join(" || ', ' || ")} || ')' from ${table}`)
  }
  const statements = [
    ...column("select sql from sqlite_schema where type = 'table'"),
    ...column("select name from sqlite_schema where type = 'table'").flatMap(insertsOf),
    ...column("select sql from sqlite_schema where type <> 'table' and sql is not null"),
  ]
  return statements.map((statement) => `${statement};\n`).join('')
}

export function dumpPostgres(url: string): string {
  const dump = execFileSync(postgresProgram('pg_dump'), ['--inserts', '--no-owner', url], {
    encoding: 'utf8',
    maxBuffer: Infinity,
  })
  // These are pg_dump's headings, psql's commands, and settings that only some servers know.
  return dump.replaceAll(/^(--.*|\\.*|SET \w+_timeout .*)?\n/gm, '')
}
