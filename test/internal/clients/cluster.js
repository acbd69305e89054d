// The cluster of three nodes that clients_test.go runs, and functions to break it.
import assert from 'node:assert/strict'
import { after } from 'node:test'

// The nodes' addresses for clients. Nodes are numbered from 0 here.
export const nodes = process.env.NODES.split(',')
export const urls = nodes.map((node) => `redis://${node}`)

export const others = (node) => [0, 1, 2].filter((other) => other !== node)

async function control(method, path) {
  const response = await fetch(process.env.CONTROL + path, { method })
  const body = await response.text()
  if (!response.ok) throw new Error(`${path}: ${body}`)
  return body
}

// The node that leads.
export const leader = async () => Number(await control('GET', '/leader'))

// Sends SIGKILL to a node, and returns when its process is gone.
export const kill = (node) => control('POST', `/kill/${node}`)

// Starts a node, and returns when it is ready.
export const start = (node) => control('POST', `/start/${node}`)

// Kills the leader while clients of the other nodes work. open(node) connects a client to a
// node, and returns the function that the client runs again and again. It runs at least
// `rounds` times before the kill, and each client runs it `rounds` times afterwards.
export async function whileLeaderDies(rounds, open) {
  const dying = await leader()
  const clients = await Promise.all(others(dying).map(open))
  let done = 0
  let dead = false
  let begun
  const enough = new Promise((resolve) => (begun = resolve))
  const killing = enough.then(() => kill(dying)).finally(() => (dead = true))
  const working = clients.map(async (work) => {
    for (let left = rounds; left > 0; left -= dead ? 1 : 0) {
      await work()
      if (++done === rounds) begun()
    }
  })
  try {
    await Promise.all([killing, ...working])
  } finally {
    begun()
    await killing
    await start(dying)
  }
}

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms))

// Checks the milliseconds that are left of a TTL that was set after the time `since`. It may be rounded to seconds.
export function assertLeft(left, ttl, since) {
  const passed = Date.now() - since
  assert.ok(left <= ttl && left >= ttl - passed - 1000, `${left} ms are left of ${ttl} after ${passed}`)
}

// Closes something after the test that has opened it, also if the test fails.
export function closing(thing, close) {
  after(() => close(thing))
  return thing
}
