// Uses the console through a proxy. The further arguments are the URL below which it has the nodes, and what it keeps of a request.
import assert from 'node:assert/strict'
import { agree, check, cluster, context, downloadBackup, logIn, outcomes, page, press, redis, run, sees, urls, visit } from './chromium.js'

const [proxy, kind] = process.argv.slice(3)

await run({
  async 'without --console-url'() {
    await page.goto(`${proxy}/n3`)
    await sees('--console-url')
    if (kind !== 'keeps-nothing') return
    await sees(`--console-url ${proxy}/n3/`)
    await check('console-url')
  },

  async 'without a trailing slash'() {
    await page.goto(`${proxy}/n1?from=mail#keys`)
    await logIn('default', 'secret')
    await sees('No key matches')
    assert.equal(page.url(), `${proxy}/n1/?from=mail#keys`)
  },

  async 'the login stays below the path'() {
    await page.goto(`${proxy}/n1/`)
    await sees('Healthy')
    assert.deepEqual((await context.cookies()).map((cookie) => cookie.path), ['/ops/n1/api/v1'])
    await check(kind)
  },

  async 'backup'() {
    assert.match(await downloadBackup(), /^REDIS/)
  },

  async 'a revoke'() {
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    await redis('SET', `s:${kind}`, `a/b ${kind}?&%2F`)
    await visit('Sessions')
    await page.getByLabel('User id').fill(`a/b ${kind}?&%2F`)
    await press('Find sessions')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', 'Revoked 1 session')
    assert.equal(await redis('EXISTS', `s:${kind}`), 0)
    await page.goto(`${proxy}/n1/`)
    await sees('follower')
  },

  async 'another name for the proxy'() {
    const other = await context.newPage()
    await other.goto(`${proxy.replace('proxy.test', 'rebound.test')}/n1/`)
    await sees('--console-url', other)
  },

  async 'link to another node'() {
    await cluster('kill', 'n1')
    await press('Log out') // the proxy answers in the node's place, and cannot tell whether the node has got the request
    await sees('Outcome unknown: Log out', outcomes)
    await sees('a proxy reports the status 502', outcomes)
    await visit('Open n2')
    await logIn('default', 'secret')
    await sees('n1 is down')
    assert.equal(page.url(), `${proxy}/n2/`)
    await press('Log out')
    await sees('Log in to the cluster')
    assert.deepEqual(await context.cookies(`${proxy}/n2/api/v1/me`), [])
  },

  async 'past the proxy'() {
    await page.goto(urls.n2)
    await logIn('default', 'secret')
    await sees('n1 is down')
  },
})
