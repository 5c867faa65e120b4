/** Node's options from NODE_OPTIONS and then from the command line, each as `--name` or `--name=value`. */
export function startupOptions(): string[] {
  const words = (process.env['NODE_OPTIONS']?.match(/(?:[^\s"]|"[^"]*")+/g) ?? []).map((word) =>
    word.replaceAll('"', ''),
  )
  return withValues([...words, ...process.execArgv]).map((option) => option.join('='))
}

/** Groups each option with its separate value. Node rejects values that begin with a dash. */
export function withValues(words: readonly string[]): string[][] {
  const options: string[][] = []
  for (const word of words) {
    if (word.startsWith('-')) options.push([word])
    else options.at(-1)?.push(word)
  }
  return options
}
