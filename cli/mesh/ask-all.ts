export { askAll } from '../../nursery/observe/ask-all.ts'
