// Opens the console after a slow spell, and then with a whole day, a fleet and findings in place of the node's answers.
import assert from 'node:assert/strict'
import { check, logIn, page, region, run, sees, urls, visit } from './chromium.js'

const markup = '<img src=x onerror=alert(1)><b id=injected>'

// Changes the answers of a route of the API.
const alter = (route, change) => page.route(`**/api/v1/${route}?*`, async (call) => {
  const json = await (await call.fetch()).json()
  change(json)
  await call.fulfill({ json })
})

await run({
  async 'the slow spell is there when the page opens'() {
    await page.goto(urls.n3)
    await logIn('default', 'secret')
    await sees(/^([2-9]\d\d|1,000) ms p99 of writes at /, region('Latency'))
  },

  async 'a wave of endings has a name'() {
    await alter('history', (json) => {
      const now = json.at - json.at % 60_000
      json.minutes = Array.from({ length: 1440 }, (_, i) => ({
        at: now - (1439 - i) * 60_000, rate: 100, errors: 0, p50: 1, p99: 2, writeP99: 3, rounds: 6, missing: 0, counted: 60_000, logins: 1, dropped: 0,
        causes: { 'new-id': 1, ...i === 700 && { eviction: 4321 } },
      })).filter((m, i) => i < 100 || i >= 200)
    })
    await visit('Sessions')
    const chart = region('Logins and endings')
    await sees('4,321 evicted', chart)
    await sees('1,340 logged in', chart)
    assert.equal(await chart.locator('.legend').getByText(/logged out|1,340 (?!logged in)/).count(), 0)
    await check('day-sessions')
  },

  async 'a gap is not zero'() {
    await visit('Cluster')
    const day = region('Throughput').locator('.day')
    await sees('100 commands/s at', day)
    const plot = day.locator('.u-over')
    const { width } = await plot.boundingBox()
    await plot.hover({ position: { x: width * 150 / 1440, y: 20 } })
    await sees('– commands/s', day)
    await plot.hover({ position: { x: width / 2, y: 20 } })
    await sees(/^100 commands\/s$/, day)
  },

  async 'findings leave the tolerance in place'() {
    await alter('cluster', (json) => {
      const findings = ['First', 'Second'].map((name) => ({ level: 'warning', summary: `${name} finding.`, remedy: markup }))
      Object.assign(json, { health: { ...findings[0], findings }, failuresTolerated: 1 })
      json.events.push({ at: json.at, kind: 'slow', cause: 'disk', node: 'n1', detail: markup, waited: 0 },
        { at: json.at, kind: 'slow_ended', cause: 'disk', node: 'n1', detail: '', waited: 45_000 })
    })
    await sees('Second finding.')
    await sees('any 1 of the 3 voters can fail')
    await sees('The disk of n1 became slow', region('Timeline'))
    await sees('slow for 45 s', region('Timeline'))
  },

  async 'a fleet'() {
    const agent = { host: '10.0.0.1', port: 6379, node: 'n1', users: [markup], connections: 2, distance: 0.3, release: '0.6.0' }
    await page.route('**/api/v1/agents?*', (call) => {
      const wanted = new URL(call.request().url()).searchParams.get('host')
      const agents = [{ ...agent, name: 'web1', state: 'full', refused: 15 }, { ...agent, name: 'web2', state: 'silent', heard: Date.now() },
        { ...agent, name: 'web3', state: 'up', release: undefined, otherRelease: true }].filter((a) => a.name.includes(wanted))
      const counts = { up: 4998, full: 1, silent: 1, otherRelease: 1 }
      return call.fulfill({ json: { agents, matching: wanted ? agents.length : 5000, total: 5000, counts, nodes: { n1: 5000 }, unanswered: ['n3'] } })
    })
    for (const text of ['5,000 agents', '1 silent', 'refused 15 clients', '0.5.0 or earlier', 'The first 3 of 5,000']) await sees(text, region('Agents'))
    await sees('The agents at n3 are unknown', region('Agents'))
    await check('day-cluster')
    await page.getByLabel('Host name or address').fill('web2')
    await region('Agents').getByText('web1').waitFor({ state: 'detached' })
    await sees('web2', region('Agents'))
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  },
})
