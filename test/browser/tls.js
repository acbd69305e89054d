// Uses the console over TLS. The further argument is "mutual" if the nodes demand a client certificate.
import assert from 'node:assert/strict'
import { agree, browser, cluster, context, downloadBackup, logIn, outcomes, page, press, redis, run, sees, urls, visit } from './chromium.js'

const secure = (node) => urls[node].replace('http:', 'https:')

await run({
  async 'without a client certificate'() {
    if (process.argv[3] !== 'mutual') return
    const other = await browser.newPage()
    assert.equal((await other.goto(secure('n1'))).status(), 403)
    await sees('the console needs https with a client certificate', other)
  },

  async 'the cookie is for TLS only'() {
    await page.goto(secure('n1'))
    await logIn('default', 'secret')
    await sees('follower')
    await sees(/^\d+ (days|min) left$/)
    assert.deepEqual((await context.cookies()).map((cookie) => cookie.secure), [true])
  },

  async 'a backup and a revoke'() {
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    await redis('SET', 's:1', 'ada')
    assert.match(await downloadBackup(), /^REDIS.*ada/s)
    await visit('Sessions')
    await page.getByLabel('User id').fill('ada')
    await press('Find sessions')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', 'Revoked 1 session')
    assert.equal(await redis('EXISTS', 's:1'), 0)
  },

  async 'the node dies, and the page leads to another'() {
    await cluster('kill', 'n1')
    await press('Log out')
    await sees('Outcome unknown: Log out', outcomes)
    await visit('Open n2')
    await logIn('default', 'secret')
    await sees('n1 is down')
    assert.equal(page.url(), `${secure('n2')}/#sessions`)
    await press('Log out')
    await sees('You have logged out', outcomes)
  },
})
