// Embeds an actor in a CommonJS script. CommonJS has no import.meta, so the module passes its own URL to expose().
//   node examples/embedded.cjs
const { pathToFileURL } = require('node:url')
const { expose, joinMesh, openNursery } = require('greenroom')

function count(text) {
  return text.split(/\s+/).length
}
expose({ url: pathToFileURL(__filename).href }, { count })

async function main() {
  const mesh = await joinMesh({ name: 'script' })
  await openNursery(async (nursery) => {
    const counter = await nursery.runInActor('counter', count, 'have you ever seen a portal?')
    console.log(`${mesh.actor.name} hears of ${await counter.result()} words`)
  })
  await mesh.leave()
  console.log('the script goes on without a mesh')
}

if (require.main === module) void main()
