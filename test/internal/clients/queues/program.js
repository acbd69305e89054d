// What the programs for TestQueues share. The test starts a program with three addresses in SERVERS, and kills
// nodes meanwhile. For each job that is done, the program prints "ok" and how many are done. When its
// input ends, it begins no more jobs, checks that each has been done once, and ends with status 0.
export const servers = process.env.SERVERS.split(',').map((address) => {
  const [host, port] = address.split(':')
  return { host, port: Number(port) }
})

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms))

export const server = (i) => servers[i % servers.length]

let open = true
process.stdin.on('end', () => (open = false)).resume()

// Whether the test goes on.
export const goesOn = () => open

// An error that no library should have shown to its user.
export function failed(err) {
  console.log(`error ${JSON.stringify(err?.stack ?? err)}`)
  process.exitCode = 1
}

process.on('unhandledRejection', failed)

// Jobs counts how often each job was done.
export class Jobs {
  runs = new Map()
  done = 0

  begun(job) {
    if (!this.runs.has(job)) this.runs.set(job, 0)
  }

  count(job) {
    this.runs.set(job, (this.runs.get(job) ?? 0) + 1)
  }

  finished(job) {
    this.count(job)
    console.log(`ok ${++this.done}`)
  }

  // Waits until some jobs have been done, and a while. So a busy machine does not get more and more work.
  async wait(some) {
    const end = Date.now() + 60_000
    do await sleep(300)
    while (some.some((job) => !this.runs.get(job)) && Date.now() < end)
  }

  // Reports jobs that have been done twice, or never.
  check() {
    const wrong = [...this.runs].filter(([, runs]) => runs !== 1)
    if (wrong.length > 0) failed(`of ${this.runs.size} jobs, these were not done once: ${wrong.map(([job, runs]) => `${job}: ${runs} times`).join(', ')}`)
  }
}
