// Uses the console over a network that loses requests and answers, while the node lives.
import assert from 'node:assert/strict'
import { createServer, request } from 'node:http'
import { agree, context, dialog, dismissOutcomes, logIn, outcomes, page, press, redis, run, sees, urls, visit } from './chromium.js'

// A relay to n1. While `spoil` is set, it takes the place of the relay for the answers of one route.
let spoil = null
const relay = createServer((asked, answer) => asked.pipe(request(urls.n1 + asked.url, { method: asked.method, headers: asked.headers }, (got) => {
  if (spoil && asked.url.endsWith(spoil.route)) return spoil.with(got, answer)
  got.pipe(answer.writeHead(got.statusCode, got.headers))
}).on('error', () => answer.destroy())))
relay.keepAliveTimeout = 0
await new Promise((resolve) => relay.listen(0, '127.0.0.1', resolve))

let downloads = 0
page.on('download', () => downloads++)

async function askToRevoke(user) {
  await redis('SET', `s:${user}`, user)
  await page.getByLabel('User id').fill(user)
  await press('Find sessions')
  await press('Revoke all')
}

await run({
  async 'a logout that does not reach the node'() {
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    await page.goto(`http://127.0.0.1:${relay.address().port}/#sessions`)
    await logIn('default', 'secret')
    await sees('Find a user')
    await context.setOffline(true)
    await press('Log out')
    await sees('You may still be logged in', outcomes)
    await context.setOffline(false)
    await page.locator('#offline > *').waitFor({ state: 'detached' })
    await sees('Outcome unknown: Log out', outcomes)
    await press('Log out')
    await sees('Log in to the cluster')
    assert.equal(await outcomes.getByText('Outcome unknown').count(), 0)
    await logIn('default', 'secret')
  },

  async 'the browser repeats a revoke whose answer is lost'() {
    await askToRevoke('ada')
    let arrivals = 0
    spoil = { route: 'sessions/revoke', async with(got, answer) {
      if (++arrivals > 1) return got.pipe(answer.writeHead(got.statusCode, got.headers))
      await redis('SET', 's:later', 'ada')
      answer.destroy()
    } }
    await agree('everywhere', 'Revoke', 'Outcome unknown: Revoke all sessions of ada')
    console.error(`the revoke has arrived ${arrivals} times`) // twice, unless the browser has opened a new connection for it
    assert.deepEqual(await redis('KEYS', 's:*'), ['s:later'])
    await sees('ada has 1 session')
    await dismissOutcomes()
  },

  async 'an action that waits is not sent again'() {
    await askToRevoke('bob')
    const held = []
    const arrived = Promise.withResolvers()
    spoil = { route: 'sessions/revoke', with: (got, answer) => arrived.resolve(held.push(() => got.pipe(answer.writeHead(got.statusCode, got.headers)))) }
    await page.clock.install()
    await page.clock.pauseAt(Date.now() + 600_000)
    await dialog.getByRole('button', { name: 'Revoke' }).evaluate((button) => [button.click(), button.click()])
    await arrived.promise
    await press('Revoke all')
    await press('Revoke', dialog)
    await visit('Keys')
    assert.equal(await outcomes.locator('.waiting').count(), 1)
    held[0]()
    await sees('Revoked 1 session of bob', outcomes)
    assert.equal(held.length, 1)
    await page.clock.resume()
  },

  async 'a backup that breaks off'() {
    await visit('Cluster')
    spoil = { route: 'backup', with: (got, answer) => answer.writeHead(got.statusCode, got.headers).write('REDIS', () => answer.destroy()) }
    await press('Download a backup')
    await agree('unencrypted', 'Download', 'No file was saved')
    await dismissOutcomes()
  },

  async 'a proxy that answers with a page of its own'() {
    for (const [status, outcome] of [[200, 'Failed'], [403, 'Refused'], [504, 'Failed']]) {
      spoil = { route: 'backup', with: (_, answer) => answer.writeHead(status, { 'Content-Type': 'text/html' }).end('<h1>Sign in</h1>') }
      await press('Download a backup')
      await agree('unencrypted', 'Download', `${outcome}: Download a backup`)
      await dismissOutcomes()
    }
    assert.equal(downloads, 0)
  },

  async 'a state that is refused does not stay healthy'() {
    await sees('follower')
    spoil = { route: 'agents=0', with: (_, answer) => answer.writeHead(403, { 'Content-Type': 'text/plain' }).end('use https') }
    await sees('does not report its state')
    await sees('use https')
    assert.equal(await page.getByText('Healthy').isVisible(), false)
  },
})
