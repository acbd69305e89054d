// Reads a key again and again, from the cache of node-redis. See TestClientCaches.
import { createClient } from 'redis'
import { count, nodes } from './count.js'

const [{ host, port }] = nodes
const client = createClient({ socket: { host, port }, RESP: 3, clientSideCache: { ttl: 0, maxEntries: 100 } })
client.on('error', () => {})
await client.connect()
await count(() => client.get(process.env.KEY))
