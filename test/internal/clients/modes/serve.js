// What the programs in JavaScript share. See program in test/clients for the variables and the lines.
import { createInterface } from 'node:readline'

export { nodes, password } from '../counters/count.js'
export const { MODE: mode, MASTER: name } = process.env

// Runs each line of the input as a call of the client's method, and prints what came of it.
export async function serve(client) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...args] = line.split(' ')
    try {
      console.log(`ok ${(await client[command](...args)) ?? ''}`)
    } catch (err) {
      console.log(`error ${err.message}`)
    }
  }
  process.exit()
}
