// A package's exports cannot leave its folder, so examples/package.json names this file.
export * from '../../index.ts'
