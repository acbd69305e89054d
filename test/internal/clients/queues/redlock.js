// Redlock: everybody who has the lock counts. Without the lock, counts would be lost.
import Redis from 'ioredis'
import Redlock from 'redlock'
import { failed, goesOn, Jobs, servers, sleep } from './program.js'

const jobs = new Jobs()
let inside = 0
const clients = servers.map((server) => new Redis(server).on('error', failed))

async function count(client) {
  const redlock = new Redlock([client], { retryCount: -1, retryDelay: 100, retryJitter: 50 }).on('clientError', failed)
  while (goesOn()) {
    const lock = await redlock.lock('counting', 60_000)
    if (++inside !== 1) failed(`${inside} clients have the lock`)
    const count = Number(await client.get('count'))
    await client.set('count', count + 1)
    inside--
    jobs.finished(count)
    await lock.unlock()
    await sleep(100)
  }
}

await Promise.all(clients.map(count))
jobs.check()
if (Number(await clients[0].get('count')) !== jobs.done) failed(`${jobs.done} were counted as ${await clients[0].get('count')}`)
clients.forEach((client) => client.disconnect())
