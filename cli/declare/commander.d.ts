// Gives commander the types that infer options and arguments from their declarations. Nothing more is loaded at run time.
declare module 'commander' {
  export * from '@commander-js/extra-typings'
}
