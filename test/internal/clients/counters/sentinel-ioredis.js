// See TestSentinelClients.
import Redis from 'ioredis'
import { count, nodes, password } from './count.js'

const client = new Redis({
  name: 'mymaster',
  sentinels: nodes,
  sentinelPassword: password,
  password,
  failoverDetector: true,
  sentinelCommandTimeout: 1000,
  sentinelReconnectStrategy: () => 500,
})
client.on('error', () => {}) // the next command tells
await count((key) => client.incr(key))
