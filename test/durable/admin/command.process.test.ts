import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile } from '../store/support.ts'
import { commandLaws } from './command-laws.ts'

useRuntimeDir()
commandLaws(async () => `sqlite:${newFile()}`)
