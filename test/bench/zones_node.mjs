// Runs the requests that zones_node.go posts through node-redis and connect-redis, and answers with their waits in ms.
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const require = createRequire(new URL('../../examples/express-login/', import.meta.url))
const { RedisStore } = require('connect-redis')
const { createClient } = require('redis')

const stores = new Map() // by zone and address

async function storeOf({ zone, addr, ttl }) {
  const route = `${zone} ${addr}`
  if (!stores.has(route)) {
    const client = createClient({ url: `redis://${addr}` })
    await client.connect()
    stores.set(route, new RedisStore({ client, prefix: '', ttl }))
  }
  return stores.get(route)
}

// A wait counts from the actual start, because the timers of Node.js miss the scheduled one by up to a millisecond.
async function visit(store, { afterNanos, key, saves }) {
  await sleep(afterNanos / 1e6)
  const begun = performance.now()
  const session = await store.get(key)
  if (session?.id !== key) {
    throw new Error(`GET ${key}: answered ${JSON.stringify(session)}`)
  }
  if (saves) {
    await store.set(key, { ...session, at: Date.now() })
  } else {
    await store.touch(key, session)
  }
  return performance.now() - begun
}

const server = createServer(async (request, response) => {
  try {
    const run = await json(request)
    const store = await storeOf(run)
    const waits = await Promise.all(run.arrivals.map((arrival) => visit(store, arrival)))
    response.end(JSON.stringify(waits))
  } catch (err) {
    response.statusCode = 500
    response.end(err.message)
  }
})
server.keepAliveTimeout = 0
server.listen(0, '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port} keeps a client for each zone`))
