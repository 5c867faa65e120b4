import { joinMesh, named, type WebPortal } from 'greenroom/web'
import type * as Shop from './shop.ts'

const price = named<typeof Shop.price>('shop#price')
const brew = named<typeof Shop.brew>('shop#brew', 'stream')

const element = <Tag extends keyof HTMLElementTagNameMap>(tag: Tag): HTMLElementTagNameMap[Tag] =>
  document.querySelector(tag)!

function show(status: unknown): void {
  element('p').textContent = String(status)
}

async function order(shop: WebPortal, cups: number): Promise<void> {
  const total = await shop.run(price, cups)
  element('output').value = `£${total.toFixed(2)}`
  for await (const progress of shop.run(brew, cups)) element('progress').value = progress
}

async function main(): Promise<void> {
  if (location.hash === '') return show('Open the link that server.ts prints.')
  const mesh = await joinMesh(location.hash)
  show(mesh.status)
  mesh.onStatus(show)
  const served = await mesh
    .topic<number>('served')
    .subscribe({ onLag: () => show('Some orders are missing from the list.') })

  element('button').disabled = false
  element('form').addEventListener('submit', (event) => {
    event.preventDefault()
    order(mesh.portal('shop'), element('input').valueAsNumber).catch(show)
  })

  for await (const cups of served) element('ul').appendChild(document.createElement('li')).textContent = `${cups} × tea`
}

main().catch(show)
