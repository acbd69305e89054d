// Starts a BullMQ worker at each address in the arguments, and waits until a queue at each lists them all.
// The variables LOGIN, PASSWORD and PREFIX are optional.
import { Queue, Worker } from 'bullmq'

const { LOGIN: username, PASSWORD: password, PREFIX: prefix = 'bull' } = process.env
const connections = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(':')
  return { host, port: Number(port), username, password }
})
const workers = connections.map((connection, i) => new Worker('mail', async () => {}, { connection, prefix, name: `w${i}` }))
await Promise.all(workers.map((worker) => worker.waitUntilReady()))

for (const connection of connections) {
  const queue = new Queue('mail', { connection, prefix })
  let listed = []
  for (const end = Date.now() + 60_000; listed.length !== workers.length && Date.now() < end; ) {
    await new Promise((done) => setTimeout(done, 50))
    listed = await queue.getWorkers()
  }
  console.log(listed.map((worker) => worker.rawname.split(':').pop()).sort().join(' '))
  await queue.close()
}
await Promise.all(workers.map((worker) => worker.close()))
