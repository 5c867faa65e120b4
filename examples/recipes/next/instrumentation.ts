export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { joinMesh } = await import('greenroom')
    const { report } = await import('./report')
    await joinMesh({ modules: [report] })
  }
}
