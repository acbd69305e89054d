// BullMQ has kept 100,000 completed jobs when a worker with removeOnComplete is deployed. The script that completes its
// first job trims them all. Arguments: the server's host and port.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Queue, Worker } from 'bullmq'
import Redis from 'ioredis'

const [host, port] = process.argv.slice(2)
const connection = { host, port: Number(port), maxRetriesPerRequest: null }
const count = 100_000
const keep = 10

const queue = new Queue('reports', { connection })
const redis = new Redis(connection)

async function completeOne(options) {
  const worker = new Worker(queue.name, async () => 'done', { connection, ...options })
  const completed = once(worker, 'completed') // rejects on 'error'
  const job = await queue.add('report', { user: 1 })
  await completed
  await worker.close()
  return job
}

// The old jobs are copies of one that has really run.
const fields = await redis.hgetall(queue.toKey((await completeOne({})).id))
for (let from = 0; from < count; from += 1000) {
  const batch = redis.pipeline()
  for (let i = from; i < from + 1000; i++) {
    batch.hset(queue.toKey(`old${i}`), fields).zadd(queue.toKey('completed'), i, `old${i}`)
  }
  await batch.exec()
}
assert.equal(await queue.getCompletedCount(), count + 1)

await completeOne({ removeOnComplete: { count: keep } })
assert.equal(await queue.getCompletedCount(), keep)
assert.equal(await redis.exists(queue.toKey('old0'), queue.toKey(`old${count - keep}`)), 0)
await queue.close()
redis.disconnect()
