// A client of one node, which moves when the node stops: see TestPlannedRestart.
import { createClient } from 'redis'
import { count, nodes, password } from './count.js'

const [{ host, port }] = nodes
const client = createClient({
  socket: { host, port },
  password,
  maintNotifications: 'enabled',
  maintEndpointType: process.env.ENDPOINT ?? 'auto',
})
client.on('error', (err) => console.log(`error event: ${err.message}`))
await client.connect()
await count((key) => client.incr(key))
