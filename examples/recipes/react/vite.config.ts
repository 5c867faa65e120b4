const target = `http://127.0.0.1:${process.env['API_PORT'] ?? 3000}`

export default { server: { proxy: { '/mesh': { target, ws: true } } } }
