import { createClient, createCluster, createSentinel } from 'redis'
import { mode, name, nodes, password, serve } from './serve.js'

const watchful = { password, pingInterval: 500, socket: { socketTimeout: 1500 } }
const client = {
  plain: () => createClient({ socket: nodes[0], password }),
  cached: () => createClient({ socket: nodes[0], password, RESP: 3, clientSideCache: {} }),
  cluster: () =>
    createCluster({
      rootNodes: nodes.map((socket) => ({ socket })),
      defaults: { password },
      topologyRefreshOnReconnectionAttemptStrategy: 200,
    }),
  sentinel: () => createSentinel({ name, sentinelRootNodes: nodes, sentinelClientOptions: watchful, nodeClientOptions: watchful }),
  replica: () =>
    createSentinel({ name, sentinelRootNodes: nodes, sentinelClientOptions: watchful, nodeClientOptions: watchful, replicaPoolSize: 1 }),
}[mode]()
client.on('error', console.error)
await client.connect()
await serve(client)
