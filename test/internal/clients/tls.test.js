// A cluster with TLS, a password, and a certificate for the user "app".
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { RedisStore } from 'connect-redis'
import Redis from 'ioredis'
import { createClient } from 'redis'
import { Browser, serve } from './app.js'
import { closing, nodes, whileLeaderDies } from './cluster.js'

const ca = readFileSync(process.env.TLS_CA)
const cert = readFileSync(process.env.TLS_APP + '.crt')
const key = readFileSync(process.env.TLS_APP + '.key')
const url = (node) => `rediss://default:secret@${nodes[node]}`

function nodeRedis(node, options) {
  const client = createClient({ url: url(node), ...options, socket: { ca, ...options?.socket } })
  return closing(client, (client) => client.isOpen && client.destroy()).connect()
}

const ioredis = (address, options) => closing(new Redis(address, options), (client) => client.disconnect())

test('node-redis by rediss://, and a login', async () => {
  const apps = []
  for (const node of nodes.keys()) {
    for (const RESP of [2, 3]) {
      const client = await nodeRedis(node, { RESP })
      assert.equal(await client.set('big', 'x'.repeat(1 << 20)), 'OK')
      assert.equal((await client.get('big')).length, 1 << 20)
      apps.push(await serve(new RedisStore({ client })))
    }
  }
  const browser = new Browser()
  await browser.login(apps[0], 'ada')
  for (const app of apps) assert.equal((await browser.visit(app)).user, 'ada')
})

test('ioredis by rediss://', async () => {
  for (const node of nodes.keys()) {
    for (const protocol of [2, 3]) {
      const client = ioredis(url(node), { protocol, tls: { ca } })
      assert.equal(await client.set('k', 'v'), 'OK')
      assert.deepEqual(await client.pipeline().get('k').ping().exec(), [[null, 'v'], [null, 'PONG']])
    }
  }
})

test('a certificate instead of a password', async () => {
  const client = createClient({ url: `rediss://${nodes[0]}`, socket: { ca, cert, key } })
  await closing(client, (client) => client.destroy()).connect()
  assert.equal(await client.aclWhoAmI(), 'app')
  const other = ioredis(`rediss://${nodes[1]}`, { tls: { ca, cert, key } })
  assert.equal(await other.acl('WHOAMI'), 'app')
})

test('an unknown authority is noticed by the client', async () => {
  const client = createClient({ url: url(0), socket: { reconnectStrategy: false } }).on('error', () => {})
  await assert.rejects(client.connect(), { code: /SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_VERIFY_LEAF_SIGNATURE|UNABLE_TO_GET_ISSUER_CERT_LOCALLY/ })
})

test('INCR counts exactly and without an error while the leader is killed', async () => {
  const survivors = []
  let acknowledged = 0
  await whileLeaderDies(20, async (node) => {
    const client = await nodeRedis(node)
    survivors.push(client)
    await client.del('counter')
    return async () => {
      await Promise.all(Array.from({ length: 16 }, () => client.incr('counter')))
      acknowledged += 16
    }
  })
  for (const client of survivors) assert.equal(Number(await client.get('counter')), acknowledged)
})
