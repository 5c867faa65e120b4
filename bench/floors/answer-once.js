// A bare process that reports when it is ready, and later its idle memory.
setTimeout(() => process.send({ bytes: process.memoryUsage.rss() }), Number(process.argv[2]))
process.send('ready')
// The listener keeps it alive while its parent reads its private memory.
process.on('disconnect', () => {})
