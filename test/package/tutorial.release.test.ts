// The part of docs/start/tutorial.md that CI leaves out: the chat's refusals.
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { checkout, execute, INSTALL_MS } from '../support/installed.ts'
import { logIn, openBrowser, openChat, send, submitLogin, waitForPresent } from './support/chat-page.ts'
import { Reader } from './support/reader.ts'
import { createProject, installChat, meet, scriptBetween, whyNoTutorial } from './support/tutorial.ts'

async function openLaptop(): Promise<Reader> {
  const project = await createProject()
  return new Reader(['laptop'], project, project)
}

describe.skipIf(whyNoTutorial !== undefined)(
  `the tutorial${whyNoTutorial ? `: ${whyNoTutorial}` : ''}`,
  { timeout: 2 * INSTALL_MS },
  () => {
    expectNothingLeft(10_000)

    test('has a chat that type-checks, refuses bad input, and ends a session at its logout', async () => {
      using reader = await openLaptop()
      const script = scriptBetween('1.', '2.')
      await installChat(reader, script)
      const types = ['--lib', 'esnext', '--types', 'node', '--typeRoots', join(checkout, 'node_modules/@types')]
      const flags = ['--strict', '--noEmit', '--skipLibCheck', '--allowImportingTsExtensions', '--module', 'nodenext']
      const tsc = join(checkout, 'node_modules/.bin/tsc')
      expect(await execute(tsc, [...types, ...flags, 'server.ts', 'load.ts'], reader.folder)).toBe('')

      const server = reader.start(script.next('npm start'))
      await server.waitForLine(/^listening/)
      await using browser = await openBrowser(reader, [])
      const [ada, bob] = [await logIn(browser, 'localhost', 'ada'), await logIn(browser, 'localhost', 'bob')]
      await meet(ada, bob)

      await send(ada, '   ')
      await ada.getByRole('alert').getByText('A message has 1 to 500 characters.').waitFor()
      const other = await openChat(browser, 'localhost')
      await submitLogin(other, 'ada', 'not her password')
      await other.getByRole('alert').getByText('That name has another password.').waitFor()

      // A second window with the same session.
      await other.context().addCookies(await ada.context().cookies())
      await other.reload()
      await other.getByText('connected as ada').waitFor()
      await ada.getByRole('button', { name: 'Log out' }).click()
      for (const page of [ada, other]) await page.getByRole('button', { name: 'Log in' }).waitFor()
      await waitForPresent(bob, ['bob'])
      await server.interrupt()
    })
  },
)
