export const nodes = process.env.NODES.split(',').map((node) => {
  const [host, port] = node.split(':')
  return { host, port: Number(port) }
})
export const password = process.env.PASSWORD

// Increments a counter for ever, and prints what came of it.
export async function count(incr) {
  for (;;) {
    try {
      console.log(`ok ${await incr(process.env.KEY)}`)
    } catch (err) {
      console.log(`error ${err.message}`)
    }
    await new Promise((done) => setTimeout(done, 5))
  }
}
