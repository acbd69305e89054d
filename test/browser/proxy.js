// Uses the console through a proxy. The further arguments are the URL below which it has the nodes, and what it keeps of a request.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { agree, check, cluster, context, logIn, page, press, run, sees, urls, visit } from './chromium.js'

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
    await press('Download a backup')
    const [download] = await Promise.all([page.waitForEvent('download'), agree('unencrypted', 'Download', 'requested')])
    assert.match(await readFile(await download.path(), 'latin1'), /^REDIS/)
  },

  async 'another name for the proxy'() {
    const other = await context.newPage()
    await other.goto(`${proxy.replace('proxy.test', 'rebound.test')}/n1/`)
    await sees('--console-url', other)
  },

  async 'link to another node'() {
    await cluster('kill', 'n1')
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
