// Runs every row of outcomes_rows.js against one fault of the page's node, and compares what the page says with the cluster's state.
// The further argument is the fault. The page's clock stands still from the last click on, so no timeout passes by itself.
import assert from 'node:assert/strict'
import { check, cluster, context, outcomes, page, redis, run, sees, urls } from './chromium.js'
import { firstSession, rows } from './outcomes_rows.js'

const fault = process.argv[3]

// Each fault takes a request that the page has sent, and `repair` undoes it. `says` is the title of the
// outcome, and `happens` whether the action has taken effect, if that is certain.
const faults = {
  none: {
    happens: true,
    strike: (call) => call.continue(),
  },
  refuses: {
    says: 'Refused', happens: false,
    async strike(call, row) {
      if (row.isUnrestricted) { // a node refuses it only if it comes from a foreign page, as behind a proxy without --console-url
        return call.fulfill({ response: await call.fetch({ headers: { ...await call.request().allHeaders(), origin: 'http://other.test' } }) })
      }
      await (row.refuse?.() ?? redis('ACL', 'SETUSER', 'op', '-@all'))
      await call.continue()
    },
    repair: () => redis('ACL', 'SETUSER', 'op', 'on', '+@all'),
  },
  hangs: {
    says: 'Outcome unknown',
    async strike(call) {
      await cluster('pause', 'n1')
      await call.continue()
      await page.clock.fastForward(61_000)
    },
    async repair() {
      await cluster('resume', 'n1')
      await cluster('ready', 'n1')
    },
  },
  'dies-before': {
    says: 'Outcome unknown', happens: false,
    async strike(call) {
      await cluster('pause', 'n1')
      await call.continue()
      await cluster('kill', 'n1')
    },
    repair: () => cluster('restart', 'n1'),
  },
  'dies-after': {
    says: 'Outcome unknown', happens: true, isForActions: true,
    async strike(call) {
      assert.ok((await call.fetch()).ok())
      await cluster('kill', 'n1')
      await call.abort('connectionreset')
    },
    repair: () => cluster('restart', 'n1'),
  },
}
const { says, happens, isForActions, strike, repair } = faults[fault]

const open = new Set()
page.on('request', (request) => open.add(request))
page.on('requestfinished', (request) => open.delete(request))
page.on('requestfailed', (request) => open.delete(request))
page.on('load', () => open.clear())

// Stops the page's clock, and waits until no request is under way.
async function stopClock() {
  await page.clock.pauseAt(await page.evaluate(() => Date.now()) + 600_000)
  do await page.waitForTimeout(100); while (open.size)
}

// Makes a row's last click, and returns its request, which has not reached the node.
async function hold(row) {
  const held = []
  const first = Promise.withResolvers()
  await page.route((url) => url.pathname === `/api/v1/${row.route}`, (call) => {
    if (row.method && call.request().method() !== row.method || held.isReleased) return call.continue()
    held.push(call)
    first.resolve(call)
  })
  await row.fire()
  const call = await first.promise
  if (row.happened || row.previous) await sees('Waiting for the node', row.within)
  if (row.previous) assert.equal(await row.within.getByText(row.previous).count(), 0)
  if (row.volatile) await row.fire() // its button is still there
  assert.equal(held.length, 1)
  held.isReleased = true
  return call
}

async function judgeAction(row) {
  const lost = says === 'Outcome unknown' && row.lost
  const notice = page.locator('.outcome[role=alert]')
  await (says ? sees(`${lost || says}: `, notice) : sees(row.done))
  assert.equal(await page.locator('.outcome.waiting').count(), 0)
  if (says) assert.equal(await page.getByText(row.done, { exact: row.route === 'login' }).count(), 0)
  if (row.name === 'revoke all sessions') await check(`outcome-${fault}`.replace('none', 'done'), { audits: false })
  await repair?.()
  const expected = lost ? false : happens
  const isUndone = row.volatile && fault.startsWith('dies')
  if (expected !== undefined && !isUndone) assert.equal(await row.happened(expected), expected)
  if (!says || row.route === 'login') return
  // The notice outlasts the time, and the loss of the login or of the majority.
  await page.clock.fastForward(3_600_000)
  await page.clock.resume()
  if (fault.startsWith('dies')) await sees('The node no longer accepts your login')
  await sees(`${lost || says}: `, outcomes)
}

async function judgeQuestion(row) {
  const refusal = row.refusal ?? /no permissions|Not permitted|may not read the key/
  await sees(!says ? row.done : says === 'Refused' ? refusal : row.silence ?? 'The node does not answer', row.within)
  if (says && row.previous) assert.equal(await row.within.getByText(row.previous).count(), 0)
  await repair?.()
}

async function runRow(row) {
  await context.request.post(`${urls.n1}/api/v1/login`, { form: { user: 'op', password: 'secret' }, failOnStatusCode: true })
  await row.prepare()
  await stopClock()
  await strike(await hold(row), row)
  await (row.happened ? judgeAction(row) : judgeQuestion(row))
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.clock.resume()
}

await run({
  async 'set up'() {
    await redis('ACL', 'SETUSER', 'op', 'on', '>secret', '~*', '+@all')
    await redis('SET', ...firstSession)
    await page.clock.install()
  },
  ...Object.fromEntries(rows.filter((row) => row.happened || !isForActions).map((row) => [row.name, () => runRow(row)])),
})
