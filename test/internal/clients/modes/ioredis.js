import Redis from 'ioredis'
import { mode, name, nodes, password, serve } from './serve.js'

const client = {
  plain: () => new Redis({ ...nodes[0], password }),
  cluster: () => new Redis.Cluster(nodes, { redisOptions: { password } }),
  sentinel: () =>
    new Redis({
      name,
      sentinels: nodes,
      sentinelPassword: password,
      password,
      failoverDetector: true,
      sentinelCommandTimeout: 1000,
      sentinelReconnectStrategy: () => 500,
    }),
  replica: () => new Redis({ name, sentinels: nodes, sentinelPassword: password, password, role: 'slave' }),
}[mode]()
client.on('error', console.error)
await serve(client)
