// A consumer group of node-redis. Each server has a producer and a consumer. Some consumers die with entries
// that they have read: others claim these.
import { createClient } from 'redis'
import { failed, goesOn, Jobs, server, servers, sleep } from './program.js'

const [stream, group] = ['orders', 'shop']
const jobs = new Jobs()

async function connect(i) {
  const { host, port } = server(i)
  const client = createClient({ socket: { host, port, connectTimeout: 30_000 } })
  client.on('error', failed)
  return client.connect()
}

async function produce(i) {
  const client = await connect(i)
  while (goesOn()) {
    const ids = await Promise.all([1, 2, 3, 4, 5].map((n) => client.xAdd(stream, '*', { from: `${i}`, n: `${n}` })))
    ids.forEach((id) => jobs.begun(id))
    await jobs.wait(ids)
  }
  client.destroy()
}

// A consumer that dies reads entries, and never says that they are done.
async function die() {
  for (let i = 0; goesOn(); i++) {
    const client = await connect(i)
    await client.xReadGroup(group, `mortal ${i}`, { key: stream, id: '>' }, { COUNT: 5 })
    client.destroy()
    await sleep(500)
  }
}

// An entry is done by the consumer that acknowledges it first. So it does not matter who else has read it.
async function acknowledge(client, entries) {
  const acknowledged = await Promise.all(entries.map(({ id }) => client.xAck(stream, group, id)))
  entries.forEach(({ id }, i) => acknowledged[i] && jobs.finished(id))
}

let checked = false

async function consume(i) {
  const client = await connect(i)
  while (!checked) {
    const read = await client.xReadGroup(group, `lasting ${i}`, { key: stream, id: '>' }, { COUNT: 10, BLOCK: 200 })
    if (read) await acknowledge(client, read[0].messages)
    else await sleep(200)
  }
  client.destroy()
}

async function claim(i) {
  const client = await connect(i)
  for (let next = '0-0'; !checked; await sleep(200)) {
    const { nextId, messages } = await client.xAutoClaim(stream, group, `heir ${i}`, 500, next, { COUNT: 20 })
    await acknowledge(client, messages)
    next = nextId
  }
  client.destroy()
}

const first = await connect(0)
await first.xGroupCreate(stream, group, '0', { MKSTREAM: true })
const consumers = servers.flatMap((_, i) => [consume(i), claim(i)])
await Promise.all([...servers.map((_, i) => produce(i)), die()])
checked = true
await Promise.all(consumers)
jobs.check()
const { pending } = await first.xPending(stream, group)
if (pending > 0) failed(`${pending} entries are pending`)
if ((await first.xLen(stream)) !== jobs.runs.size) failed(`the stream has ${await first.xLen(stream)} entries, not ${jobs.runs.size}`)
first.destroy()
