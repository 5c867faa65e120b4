// A bare process that reports when it is ready, and later its idle memory.
setTimeout(() => process.send({ bytes: process.memoryUsage.rss() }), Number(process.argv[2]))
process.send('ready')
