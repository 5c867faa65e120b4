// Long: it installs and builds two projects.
import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ApplicationLife, WEB_FLAGS } from './support/application-life.ts'
import { NUXT, SVELTEKIT } from './support/applications.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(
  `an application with pages${reason ? `: ${reason}` : ''}`,
  { timeout: 3 * INSTALL_MS },
  () => {
    test.each([
      { name: 'SvelteKit', recipe: SVELTEKIT, assets: 'build/client/_app/immutable', page: 'src/routes/+page.svelte' },
      { name: 'Nuxt', recipe: NUXT, assets: '.output/public/_nuxt', page: 'app/app.vue' },
    ])('$name sends only its build, and loses no request and no script', async ({ recipe, assets, page }) => {
      const life = await ApplicationLife.start(recipe)
      await life.build()
      const { total } = JSON.parse(await life.hosts.greenroom('deploy', '.', '--dry-run', '--json'))
      expect(total.bytes).toBeLessThan(5e6)
      const said = await life.deploy(0, '.', '--on', 'alpha', ...WEB_FLAGS, '--trial', '0', '--assets', assets)
      expect(said).not.toContain('is written in')
      expect(await life.scripts()).not.toEqual([])
      await life.liveThrough(page)
    })
  },
)
