// BullMQ: workers at all servers share a queue of jobs of all kinds. Some workers die at work: others do
// their jobs then. QueueEvents tells once that a job is done.
import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq'
import { failed, goesOn, Jobs, server, servers, sleep } from './program.js'

const name = 'letters'
const connect = (i) => ({ connection: { ...server(i), maxRetriesPerRequest: null } })

if (process.argv[2] === 'mortal') {
  // The lock of a dead worker has to end soon. The others keep theirs for 30 seconds.
  new Worker(name, () => process.kill(process.pid, 'SIGKILL'), { ...connect(Number(process.argv[3])), lockDuration: 1000 })
} else {
  await main()
}

async function main() {
  const jobs = new Jobs()
  const guarded = (thing) => thing.on('error', failed)
  const work = async (job) => {
    if (job.name === 'second try' && job.attemptsMade === 0) throw new Error('try again')
    if (job.name === 'parent') {
      const sum = Object.values(await job.getChildrenValues()).reduce((a, b) => a + b, 0)
      if (sum !== 3) failed(`the children of ${job.id} returned ${sum}`)
    }
    jobs.finished(job.id)
    return job.data.value
  }
  const workers = servers.map((_, i) =>
    guarded(new Worker(name, work, { ...connect(i), concurrency: 5, stalledInterval: 1000, maxStalledCount: 1000 })),
  )
  const queues = servers.map((_, i) => guarded(new Queue(name, connect(i))))
  const flows = servers.map((_, i) => guarded(new FlowProducer(connect(i))))
  const heard = new Jobs()
  const events = guarded(new QueueEvents(name, { ...connect(1), lastEventId: '0' }))
  events.on('completed', ({ jobId }) => heard.count(jobId))

  const add = async (i) => {
    for (let n = 0; goesOn(); n++) {
      const added = await queues[i].addBulk([
        { name: 'plain', data: {} },
        { name: 'urgent', data: {}, opts: { priority: 1 + (n % 3) } },
        { name: 'delayed', data: {}, opts: { delay: 200 } },
        { name: 'second try', data: {}, opts: { attempts: 2, backoff: { type: 'fixed', delay: 50 } } },
      ])
      const tree = await flows[i].add({
        name: 'parent',
        queueName: name,
        data: {},
        children: [1, 2].map((value) => ({ name: 'child', queueName: name, data: { value } })),
      })
      const ids = [...added, tree.job, ...tree.children.map((child) => child.job)].map((job) => job.id)
      ids.forEach((id) => jobs.begun(id))
      await jobs.wait(ids)
    }
  }
  const die = async () => {
    for (let i = 0; goesOn(); i++) {
      const mortal = fork(fileURLToPath(import.meta.url), ['mortal', `${i}`])
      await new Promise((ended) => mortal.once('exit', ended))
      await sleep(3000)
    }
  }
  await queues[0].upsertJobScheduler('clock', { every: 500 }, { name: 'repeated', data: {} })
  await Promise.all([...servers.map((_, i) => add(i)), die()])
  await queues[0].removeJobScheduler('clock')
  const left = () => queues[1].getJobCountByTypes('active', 'wait', 'delayed', 'prioritized', 'waiting-children', 'failed')
  for (const end = Date.now() + 30_000; (await left()) > 0 && Date.now() < end; ) await sleep(20)
  if ((await left()) > 0) failed(`jobs are left: ${JSON.stringify(await queues[1].getJobCounts())}`)
  jobs.check()
  for (const id of jobs.runs.keys()) heard.begun(id)
  await heard.wait([...jobs.runs.keys()])
  heard.check()
  await Promise.all([events, ...workers, ...queues, ...flows].map((thing) => thing.close()))
}
