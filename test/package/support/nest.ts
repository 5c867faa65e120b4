/** The packages of a NestJS service, for `newProject`. */
export const NEST_PACKAGES = [
  '@nestjs/cli@12.1.0',
  '@nestjs/common@12.9.0',
  '@nestjs/core@12.9.0',
  '@nestjs/platform-fastify@12.7.3',
  '@types/node@26.6.13',
  'reflect-metadata@0.2.2',
  'rxjs@7.8.2',
  'typescript@6.0.3',
]

/** With these, `nest start` compiles and runs `src/main.ts`. */
export const NEST_FILES = {
  'nest-cli.json': JSON.stringify({ sourceRoot: 'src' }),
  'tsconfig.json': JSON.stringify({
    compilerOptions: {
      module: 'nodenext',
      target: 'es2023',
      types: ['node'],
      rootDir: 'src',
      outDir: 'dist',
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
      rewriteRelativeImportExtensions: true,
      skipLibCheck: true,
    },
    include: ['src'],
  }),
}
