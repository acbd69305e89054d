// Keeps the console open through midnight, a change of the clocks, and the time at which its charts have a whole day. The browser is in
// Berlin. No test can make a node's day pass, so the route history answers by the browser's clock, with the rules that
// TestHistoryKeepsSlowSpellForOneDay checks.
import assert from 'node:assert/strict'
import { check, logIn, page, press, redis, region, run, sees, urls, visit } from './chromium.js'

const [minute, hour] = [60_000, 3_600_000]
const midnight = Date.parse('2036-10-26T00:00:00+02:00') // at 3:00, the clocks go back to 2:00
const began = midnight - 2 * hour
const peak = Date.parse('2036-10-26T02:30:00+02:00')
const outage = midnight + 6 * hour // the nodes record nothing for 10 minutes from then
const chart = region('Logins and endings')

let now = midnight - minute
const minuteAt = (at) => ({ at, rate: at === peak ? 900 : 100, errors: 0, p99: 1, writeP99: 1, rounds: 6, missing: 0, counted: minute, logins: 1,
  dropped: 0, causes: at === began ? { eviction: 500 } : undefined })

await page.route('**/api/v1/history?*', (call) => {
  const since = Number(new URL(call.request().url()).searchParams.get('since'))
  const times = Array.from({ length: 1440 }, (_, i) => now - (1439 - i) * minute)
  const known = times.filter((at) => at >= Math.max(since, began) && (at < outage || at >= outage + 10 * minute))
  return call.fulfill({ json: { at: now, minutes: known.map(minuteAt) } })
})

// Sets the date of the browser and of the history. The page's timers run on.
async function goTo(at) {
  now = at
  await page.clock.setFixedTime(at)
}

await run({
  async 'a time of yesterday gets its date'() {
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    const deadlines = [midnight - 30_000, peak, peak + hour, Date.parse('2037-10-25T12:00:00+01:00')]
    for (const at of deadlines) await redis('SET', `s:${at}`, 'ada', 'PXAT', String(at))
    await goTo(now)
    await page.goto(`${urls.n1}/#sessions`)
    await logIn('default', 'secret')
    await page.getByLabel('User id').fill('ada')
    await press('Find sessions')
    await sees(/^23:59:30$/, region('Find a user'))
    await sees(/^Oct 25, 2037, 12:00:00$/, region('Find a user'))
    await sees(/^120 logged in/, chart)
    await goTo(midnight + minute)
    await sees(/^Oct 25, 23:59:30$/, region('Find a user'))
    await sees(/^122 logged in/, chart)
  },

  async 'the repeated hour is told apart'() {
    await sees(/^02:30:00 GMT\+2$/, region('Find a user'))
    await sees(/^02:30:00 GMT\+1$/, region('Find a user'))
    await goTo(peak + 2 * hour)
    await sees(/^391 logged in/, chart)
    await visit('Cluster')
    await sees('900 commands/s at 02:30 GMT+2', region('Throughput'))
    await visit('Sessions')
  },

  async 'the day fills up'() {
    await goTo(began + 24 * hour - minute)
    await sees(/^1,430 logged in/, chart)
    await sees('Totals of the 23 h 50 min that the nodes have observed', chart)
    await sees('500 evicted', chart)
    await check('full-day')
  },

  async 'a bar says how much of it was observed'() {
    const plot = chart.locator('.u-over')
    const { width } = await plot.boundingBox()
    await plot.hover({ position: { x: width * (outage + 5 * minute - began) / (24 * hour), y: 20 } })
    await sees('05:00 to 05:15, of which 5 min were observed', chart)
    await page.mouse.move(0, 0)
  },

  async 'the oldest minute leaves the day'() {
    await goTo(began + 24 * hour)
    await chart.getByText('evicted').waitFor({ state: 'detached' })
    await sees(/^1,430 logged in/, chart)
  },

  async 'the page has slept for a day'() {
    await goTo(began + 60 * hour)
    await sees(/^1,440 logged in/, chart)
    assert.equal(await chart.getByRole('alert').count(), 0)
  },
})
