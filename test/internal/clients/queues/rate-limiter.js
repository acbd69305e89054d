// rate-limiter-flexible: each visitor sends more requests than are allowed, to all servers at the same time.
import Redis from 'ioredis'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { failed, goesOn, Jobs, servers, sleep } from './program.js'

const jobs = new Jobs()
const points = 10
const clients = servers.map((server) => new Redis(server).on('error', failed))
const limiters = clients.map((storeClient) => new RateLimiterRedis({ storeClient, points, duration: 600 }))

// Whether a request is allowed. A refusal is no Error.
const ask = (limiter, visitor) =>
  limiter.consume(visitor).then(
    () => true,
    (refusal) => (refusal instanceof Error ? failed(refusal) : false),
  )

for (let visitor = 0; goesOn(); visitor++) {
  const answers = await Promise.all(Array.from({ length: 15 }, (_, i) => ask(limiters[i % servers.length], visitor)))
  const allowed = answers.filter(Boolean).length
  if (allowed !== points) failed(`${allowed} requests of visitor ${visitor} were allowed, not ${points}`)
  jobs.finished(visitor)
  await sleep(100)
}
jobs.check()
clients.forEach((client) => client.disconnect())
