// Environment files that set `A`. One test reads them as `install` does, and another gives them to a real systemd.

/** Each with the value of `A`. */
export const PLAIN_FILES: readonly (readonly [text: string, value: string])[] = [
  ['A=hunter2', 'hunter2'],
  ['# a="note\r\n\r\n  ; another\r\nA=hunter2\r\nB="b"\r\n', 'hunter2'],
  ['  A = two words \t\n', 'two words'],
  ['A=first\nA= \nB=b', ''],
  ['A=$HOME/${B}%i;é=`x`', '$HOME/${B}%i;é=`x`'],
  ['A={"it\'s": "json"}', '{"it\'s": "json"}'],
  ['A=\' a#b\\n"c"\\\' ', ' a#b\\n"c"\\'],
  ['A="\\d+ # \'x\' $B"', "\\d+ # 'x' $B"],
  ['A="one\n# two\nexport B=three"\n', 'one\n# two\nexport B=three'],
]

/** systemd and a reader of .env files disagree on each. */
export const AMBIGUOUS_FILES: readonly string[] = [
  'export A=hunter2',
  'A=hunter2 # note',
  'A=hunter2#3',
  'A="hunter2" # note',
  'A="hunter2',
  "A='hunter2''s'",
  'A=`hunter2`',
  'A=hunter2\\x',
  'A="hunter2\\n"',
  'A="hunter2\\$"',
  'A="hunter2\\"s"',
  'A=hunter2\\\nB=b',
  '# note\\\nA=hunter2',
  'A=hunter2\rB=b\r',
  'A="hunter2\r\nb"\r\n',
]
