import type { Page } from 'playwright-core'

/** The size in pixels of the smallest text on the screen, also within a scaled drawing. */
export async function smallestText(page: Page): Promise<number> {
  return await page.evaluate(`Math.min(...[...document.querySelectorAll('main *')]
    .filter((one) => [...one.childNodes].some((node) => node instanceof Text && node.data.trim() !== ''))
    .map((one) => parseFloat(getComputedStyle(one).fontSize) * (one.getScreenCTM?.().a ?? 1)))`)
}

/** The contrast, as WCAG defines it, of a badge of each tone on each surface. */
export async function badgeContrasts(page: Page): Promise<[name: string, contrast: number][]> {
  return await page.evaluate(`{
    const canvas = document.createElement('canvas').getContext('2d', { willReadFrequently: true })
    const luminance = (...layers) => {
      for (const colour of layers) Object.assign(canvas, { fillStyle: colour }).fillRect(0, 0, 1, 1)
      const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data]
        .map((byte) => byte / 255)
        .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4))
      return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05
    }
    ['good', 'warn', 'bad', 'arbiter', 'dim'].flatMap((tone) => ['page', 'card', 'raised'].map((surface) => {
      const badge = document.body.appendChild(document.createElement('span'))
      badge.className = 'badge ' + tone
      badge.style.borderColor = 'var(--' + surface + ')'
      const { color, backgroundColor, borderTopColor } = getComputedStyle(badge)
      const both = [luminance(color), luminance(borderTopColor, backgroundColor)]
      badge.remove()
      return [tone + ' on ' + surface, Math.max(...both) / Math.min(...both)]
    }))
  }`)
}
