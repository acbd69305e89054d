// Bull adds 50,000 jobs with one addBulk, which is one transaction of as many scripts, and ignores the errors of single
// scripts. Arguments: the server's host and port, and the directory where Bull is installed.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'

const [host, port, installed] = process.argv.slice(2)
const Queue = createRequire(`${installed}/`)('bull')
const count = 50_000

const queue = new Queue('mail', { redis: { host, port: Number(port) } })
const jobs = await queue.addBulk(Array.from({ length: count }, (_, i) => ({ data: { to: `user${i}@example.org` } })))
assert.equal(new Set(jobs.map((job) => job.id)).size, count)
assert.equal(await queue.getWaitingCount(), count)
assert.deepEqual((await queue.getJob(jobs.at(-1).id)).data, jobs.at(-1).data)
await queue.close()
