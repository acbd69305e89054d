// Uses every view of the console in Chromium.
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { agree, check, cluster, context, dialog, dismissOutcomes, downloadBackup, logIn, outcomes, page, press, redis, region, run, sees, urls, visit } from './chromium.js'

const markup = '<img src=x onerror=alert(1)><b id=injected>'
const session = (user) => JSON.stringify({ cookie: { path: '/' }, passport: { user } })
const id = (n) => `sess:${String(n).repeat(32)}`

const steps = {
  async 'log in'() {
    await page.goto(urls.n1)
    await logIn('default', 'wrong')
    await sees('invalid username-password')
    await check('login')
    await logIn('', 'secret')
    await sees('Healthy')
    await sees('127.0.0.1', region('Agents'))
    await sees(hostname(), region('Agents'))
  },

  async 'sessions'() {
    await redis('MSET', id(1), session(markup), id(2), session(markup), id(3), session(markup), id(4), session('ada'))
    await visit('Sessions')
    await sees('These look like express sessions')
    await press('Use the preset')
    await agree('No session ends', 'Set the policies', 'The policies were changed')
    await sees('@json.(passport.user|', region('Policies'))
    await page.getByLabel('Prefix', { exact: true }).fill('sess:')
    await page.getByLabel('Kind').selectOption('lifetime')
    await page.getByLabel('Value').fill('soon')
    await press('Set policy')
    await press('Change the policy')
    await sees('Refused: Set the lifetime policy of keys under sess:', outcomes)
    await dismissOutcomes()
    await page.getByLabel('Value').fill('12h')
    await press('Set policy')
    await agree('beyond the limit end', 'Change the policy', 'The policies were changed')
    await sees('12h', region('Policies'))
    await sees('A session ends this long after its login', region('Policies'))
    await redis('POLICY', 'SET', '', 'EVICT', 'first')
    await press('Delete lifetime of sess:')
    await agree('keys under sess: lose their lifetime policy', 'Delete the policy', 'The policies were changed')
    await press('Delete evict of all keys')
    await agree('all keys lose their evict policy', 'Delete the policy', 'The policies were changed')
    await region('Policies').getByText('first', { exact: true }).waitFor({ state: 'detached' })
    assert.doesNotMatch(String(await redis('POLICY', 'LIST')), /lifetime|evict/)

    await page.getByLabel('User id').fill(markup)
    await press('Find sessions')
    await sees(`${markup} has 3 sessions`)
    await sees('unknown, before', region('Find a user')) // the sessions are older than the preset
    await sees(/^unknown$/, region('Find a user'))
    const readBySlowRequest = await redis('GET', id(1))
    await press('Revoke')
    await press('Cancel')
    assert.equal(await redis('SESSION', 'COUNT', markup), 3)
    await press('Revoke')
    await agree(`${markup} is logged out of session`, 'Revoke', `Revoked 1 session of ${markup}.`)
    await sees('has 2 sessions')
    await check('sessions')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', `Revoked 2 sessions of ${markup}.`)
    await redis('SET', id(1), readBySlowRequest)
    await sees(/^Late writes dropped1Saves/)
    await sees(/^Sessions1Stored/)
  },

  async 'evidence'() {
    const handle = await redis('SESSION', 'HANDLE', id(1))
    await sees(handle, region('Dropped writes'))
    await sees(markup, region('Dropped writes'))
    await page.getByLabel('Key', { exact: true }).fill(id(1))
    await press('Explain')
    await sees('Drops writes that name the user who left', region('Explain a key'))
    await sees('Revoked', region('Explain a key'))
    await press('Lift the fence', region('Dropped writes'))
    await agree(handle, 'Lift', 'The fence was lifted.')

    await redis('MSET', id(5), 'encrypted', id(6), 'encrypted', id(7), 'encrypted')
    await sees('cannot read 3 of its 4 sessions', region('Prefixes'))
    await page.getByLabel('Key', { exact: true }).fill(id(5))
    await press('Explain')
    await sees('unreadable: the value is not in the format', region('Explain a key'))
    await redis('SET', id(1), session(markup))
    await press('Find sessions')
    await sees(`${markup} has 1 session`)
    assert.equal(await region('Find a user').getByText('unknown').count(), 0)
    await check('evidence')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', 'Unreadable sessions may be this user\'s: the cluster has 3')
    await dismissOutcomes()
    await sees('No session of this user was found')
    await redis('DEL', id(5), id(6), id(7))
  },

  async 'coverage'() {
    await sees('[A-Za-z0-9_,-]{32}', region('Policies'))
    await press('Find sessions')
    await sees('This user has no live session')
    await sees('The ACL user default ran SESSION REVOKE', region('Find a user'))
    await sees('Write dropped', region('Find a user'))
    await sees('The history is complete from', region('Find a user'))
    await sees(/^4 revoked$/, region('Logins and endings'))
    await page.getByLabel('User id').fill('nobody')
    await press('Find sessions')
    await sees('The cluster knows no session of this user')
    await page.getByLabel('User id').fill(markup)
    await redis('MSET', id(8), session(markup), id(9), '{"cookie":{},"adminId":1}')
    await press('Find sessions')
    await sees('seem logged in at adminId', region('Find a user'))
    await check('coverage')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', `Revoked 1 session of ${markup}, but the user may still be logged in`)
    await sees('seem logged in at adminId', outcomes)
    await check('doubtful-revoke')
    await dismissOutcomes()
    await redis('DEL', id(9))
  },

  async 'keys'() {
    await redis('SET', `page:${markup}`, `{"id":12345678901234567890,"inner":{"html":${JSON.stringify(markup)}}}`, 'EX', '36000')
    await visit('Keys')
    await press(`page:${markup}`)
    await sees('12345678901234567890', dialog)
    assert.equal(await dialog.getByText('html:').isVisible(), false)
    await dialog.getByText('inner:').click()
    await sees(`html: "${markup}"`, dialog)
    await check('value')
    await press('Close')
    await page.getByLabel('Pattern').fill('sess:*')
    await press('Search')
    await sees(/^1 key$/)
    await check('keys')
    await page.getByRole('button', { name: 'sess:••••' }).click()
    await sees('This may be a session')
    assert.doesNotMatch(await page.content(), /4{32}|passport/)
    await press('Reveal key and value')
    await sees(id(4), dialog)
    await sees('passport', dialog)
    await press('Close')
    await page.getByLabel('Pattern').fill('nothing*')
    await press('Search')
    await sees('No key matches')
  },

  async 'slow log'() {
    await cluster('slow', '<b/id=injected>', 'GET', id(4))
    await visit('Slow log')
    await sees('<b/id=injected>')
    assert.doesNotMatch(await page.content(), /4{32}/)
    await press('Reveal arguments')
    await sees(`GET ${id(4)}`)
    await check('slowlog')
  },

  async 'backup and leader'() {
    await cluster('load')
    await visit('Cluster')
    const file = await downloadBackup()
    assert.ok(file.startsWith('REDIS') && file.includes('sess:'))
    await sees('from n1 by user default')
    for (const target of ['n3', 'n2']) {
      if (await cluster('leader') === target) continue
      await press('Make leader', region(`Node ${target}`))
      await agree('no write is lost', 'Transfer leadership', `${target} leads.`)
    }
    await sees('handed over', region('Timeline'))
  },

  async 'failover'() {
    await sees(/^[1-9][\d,.]* commands per second$/)
    await sees(/^[\d,.]+ m?s 99th percentile$/)
    await sees('default', region('Load by ACL user'))
    await sees('page:', region('Memory by prefix'))
    if (process.env.SCREENSHOTS) await page.waitForTimeout(12_000)
    const leader = await cluster('leader')
    const victim = leader === 'n1' ? 'n2' : leader // on a busy machine, leadership can move by itself
    const begun = Date.now()
    await cluster('kill', victim)
    await page.evaluate(async (text) => { // a locator would look too rarely for this measurement
      for (const end = Date.now() + 60_000; !document.querySelector(text) && Date.now() < end;) await new Promise((resolve) => setTimeout(resolve, 20))
    }, '.node.down')
    await cluster('shown', String(Date.now() - begun))
    await sees(`${victim} is down`)
    if (victim === leader) await sees('writes waited', page.locator('li.failed'))
    if (process.env.SCREENSHOTS) await page.waitForTimeout(5000)
    await check('failover')
    await cluster('unload')
    await cluster('start')
    await sees('Healthy')
  },

  async 'a node that hangs'() {
    await cluster('pause', 'n3')
    await sees(/^silent$/, region('Node n3'))
    await sees('may hang', region('Node n3'))
    await cluster('resume', 'n3')
    await sees('Healthy')
  },

  async 'a degraded node'() {
    const deadline = Date.now() + 120_000
    while (Date.now() < deadline && !(await page.getByText('n3 is degraded').count())) {
      await cluster('pause', 'n3')
      await page.waitForTimeout(200)
      await cluster('resume', 'n3')
    }
    await sees(/^slow$/, region('Node n3'))
    await sees('Healthy')
  },

  async 'loss of the own node'() {
    await cluster('kill', 'n1')
    await sees('n1, which serves this page, does not answer')
    assert.equal(await page.getByRole('link', { name: 'Open n3' }).getAttribute('href'), `${urls.n3}/#cluster`)
    await check('offline')
    await cluster('start')
    await sees('The node no longer accepts your login')
  },

  async 'few rights'() {
    await redis('ACL', 'SETUSER', 'reader', 'on', '>pw', '~page:*', '+@read', '-@admin', '-session')
    await logIn('reader', 'pw')
    await sees('This needs the ACL permission for INFO')
    await visit('Sessions')
    await sees('ACL permission for SESSION LIST')
    await sees('ACL permission for POLICY LIST')
    await visit('Slow log')
    await sees('ACL permission for SLOWLOG GET')
    await visit('Keys')
    await sees('no access')
    await press(`page:${markup}`)
    await sees('12345678901234567890', dialog)
    await press('Close')

    await redis('ACL', 'SETUSER', 'reader', '+info', '+session|list', '~sess:*')
    await page.goto(`${urls.n1}/?again#sessions`)
    await page.getByLabel('User id').fill('ada')
    await press('Find sessions')
    await sees('ada has 1 session')
    await sees('ACL permission for SESSION HISTORY')
    assert.equal(await page.getByRole('button', { name: /Revoke|Delete|policy|preset/ }).count(), 0)
    await visit('Cluster')
    await sees('follower')
    assert.equal(await page.getByRole('button', { name: /leader|backup/ }).count(), 0)
    await redis('ACL', 'SETUSER', 'reader', 'resetpass', '>other')
    await sees('Log in to the cluster')
  },

  async 'foreign pages'() {
    await logIn('default', 'secret')
    await sees('from n1 by user default') // n1 has restarted since
    const other = await context.newPage()
    assert.equal((await other.goto(urls.n1.replace('127.0.0.1', 'rebound.test'))).status(), 403)
    // Another port is the same site, so the browser sends the cookie.
    const foreign = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end(
      `<form method=post action=${urls.n1}/api/v1/sessions/revoke><input name=user value=ada><input name=all value=1><button>Win</button></form>`))
    await new Promise((resolve) => foreign.listen(0, '127.0.0.1', resolve))
    await other.goto(`http://127.0.0.1:${foreign.address().port}`)
    const [response] = await Promise.all([other.waitForResponse(/revoke/), press('Win', other)])
    assert.equal(response.status(), 403)
    assert.equal(await redis('SESSION', 'COUNT', 'ada'), 1)
    // The page stays open: Chromium may never answer a request to close one that is navigating.
  },

  async 'remove a member'() {
    await cluster('kill', 'n3')
    await cluster('leader')
    await press('Remove', region('Node n3'))
    await agree('permanently lost', 'Remove the node', 'n3 was removed.')
    await sees('n3 was removed', region('Timeline'))
    await press('Log out')
    await sees('Log in to the cluster')
  },
}

await run(steps)
