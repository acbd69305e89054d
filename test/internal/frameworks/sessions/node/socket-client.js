// A tab's connection to express-socket.js. It prints "connected", and then emits each line of its input as an event with an
// argument. It prints the answer, or "closed" if the connection ends first.
import { createInterface } from 'node:readline'
import { io } from 'socket.io-client'

const [url, transport, cookie] = process.argv.slice(2)
const socket = io(url, { transports: [transport], extraHeaders: { cookie }, reconnectionDelay: 20 })
const connected = () => socket.connected || new Promise((resolve) => socket.once('connect', resolve))
socket.on('news', (acknowledge) => acknowledge())

await connected()
console.log('connected')
for await (const line of createInterface({ input: process.stdin })) {
  const [event, argument] = line.split(' ')
  await connected()
  console.log(await socket.emitWithAck(event, argument).catch(() => 'closed'))
}
socket.close()
