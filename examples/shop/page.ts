import { joinMesh, named } from 'greenroom/web'
import type * as Shop from './shop.ts'

const add = named<typeof Shop.add>('cart#add')
const checkOut = named<typeof Shop.checkOut>('cart#checkOut')
const element = (id: string): HTMLElement => document.getElementById(id)!
const show = (id: string, text: unknown): void => {
  element(id).textContent = String(text)
}
const showError = (error: Error): void => show('status', error.cause ?? error)

async function main(): Promise<void> {
  const mesh = await joinMesh(location.hash)
  const cart = mesh.entity<Shop.Cart>('cart', new URLSearchParams(location.search).get('cart') ?? 'ada')
  for (const item of ['tea', 'cake']) element(item).onclick = () => cart.run(add, item).catch(showError)
  element('pay').onclick = () => cart.run(checkOut).catch(showError)
  for await (const { items, receipt } of cart.watch()) {
    show('cart', `${items.tea ?? 0} × tea, ${items.cake ?? 0} × cake`)
    show('status', receipt)
  }
}

main().catch(showError)
