// See TestSentinelClients.
import { createSentinel } from 'redis'
import { count, nodes, password } from './count.js'

const sentinel = createSentinel({
  name: 'mymaster',
  sentinelRootNodes: nodes,
  sentinelClientOptions: { password, pingInterval: 500, socket: { socketTimeout: 1500 } },
  nodeClientOptions: { password, pingInterval: 500, socket: { socketTimeout: 1500 } },
})
sentinel.on('error', () => {}) // the next command tells
await sentinel.connect()
await count((key) => sentinel.incr(key))
