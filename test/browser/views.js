// Looks at what the views say when they know nothing, and at where the keyboard's focus goes.
import assert from 'node:assert/strict'
import { agree, check, cluster, dialog, dismissOutcomes, logIn, outcomes, page, press, redis, region, run, sees, urls, visit } from './chromium.js'

const focusIsIn = async (locator) => page.waitForFunction((element) => element.contains(document.activeElement), await locator.elementHandle())

async function assertOnScreen(locator) {
  const { x, y, width, height } = await locator.boundingBox()
  const screen = page.viewportSize()
  assert.ok(x >= 0 && y >= 0 && x + width <= screen.width && y + height <= screen.height, `at ${[x, y, width, height]}`)
  return width
}

async function find(user) {
  await page.getByLabel('User id').fill(user)
  await press('Find sessions')
}

async function switchTo(user) {
  await press('Log out')
  await logIn(user, 'secret')
  await page.getByRole('button', { name: 'Log out' }).waitFor()
}

await run({
  async 'without a policy, sessions are not zero'() {
    await page.goto(`${urls.n1}/#sessions`)
    await logIn('default', 'secret')
    await sees('Sessions are counted only under a session policy')
    await focusIsIn(page.locator('#view'))
    await sees(/^Sessions–Stored/)
    await sees('– logged in', region('Logins and endings'))
    await sees('No dropped write is recorded')
    await check('no-policy')
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    await sees(/^Sessions0Stored/)
    await sees(/^0 logged in/, region('Logins and endings'))
  },

  async 'the focus stays where the last session was'() {
    await redis('SET', 's:1', 'ada')
    await find('ada')
    await press('Revoke')
    await agree('ada is logged out', 'Revoke', 'Revoked 1 session')
    await sees('User ada')
    await focusIsIn(region('Find a user'))
    await dismissOutcomes()
    await focusIsIn(page.locator('#view'))
  },

  async 'a revoke that has found nothing'() {
    await redis('SET', 's:2', 'bob')
    await find('bob')
    await press('Revoke')
    await redis('DEL', 's:2')
    await agree('bob is logged out', 'Revoke', 'Revoked no session of bob')
    await dismissOutcomes()
  },

  async 'another application appears before the revoke'() {
    await redis('POLICY', 'SET', 't:', 'USER', '@json.user')
    await redis('SET', 's:3', 'cy')
    await find('cy')
    await press('Revoke all')
    await redis('SET', 't:1', '{"user":"cy"}')
    await agree('everywhere', 'Revoke', 'nothing was revoked')
    assert.equal(await redis('SESSION', 'COUNT', 'cy'), 2)
    await dismissOutcomes()
    await sees('cy has 2 sessions')
  },

  async 'a doubt about a revoke stays on a phone'() {
    await page.setViewportSize({ width: 390, height: 740 })
    await redis('SET', 't:2', 'encrypted')
    await press('Revoke all')
    await agree('several applications', 'Revoke', 'but the user may still be logged in')
    await sees('Unreadable sessions may be this user', outcomes)
    assert.ok(await assertOnScreen(outcomes) > 350)
    await assertOnScreen(outcomes.getByRole('button', { name: 'Dismiss' }))
    assert.equal(await page.evaluate(() => document.querySelector('#outcomes').getAnimations({ subtree: true }).length), 0)
    if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/doubt-390.png` })
    await visit('Keys')
    await sees('may still be logged in', outcomes)
    await dismissOutcomes()
    await redis('DEL', 't:2')
  },

  async 'the focus stays in the dialog after a reveal'() {
    await redis('SET', 's:4', 'dee')
    await press('Search')
    await page.getByRole('button', { name: 's:••••' }).click()
    await press('Reveal key and value')
    await sees('dee', dialog)
    await focusIsIn(dialog)
    await page.keyboard.press('Escape')
    await focusIsIn(region('Search'))
  },

  async 'a search that fails shows no rows'() {
    await redis('MSET', ...Array.from({ length: 60 }, (_, i) => [`many:${i}`, 'v']).flat())
    await press('Search')
    await sees('many:')
    await page.getByLabel('Database').fill('200')
    await press('Search')
    await sees('DB index is out of range')
    await assertOnScreen(region('Search').getByRole('alert'))
    assert.equal(await page.getByRole('row').count(), 0)
    await check('failed-search')
  },

  async 'a slow log that is off'() {
    await cluster('slow', 'client', 'PING')
    await redis('SLOWLOG', 'RESET')
    await visit('Slow log')
    await sees('Slow commands are not recorded')
  },

  async 'the memory has names'() {
    await redis('SETRANGE', 'jobs', '3000000', 'x')
    await redis('SETRANGE', 'кэш:1', '1000000', 'x')
    await visit('Cluster')
    await sees('jobs One key', region('Memory by prefix'))
    await sees('кэш:', region('Memory by prefix'))
    await check('memory')
  },

  async 'a confined user is told so'() {
    await redis('ACL', 'SETUSER', 'shop', 'on', '>secret', '~shop:*', '+info', '+@read', '-scan', '+scan|confined')
    await switchTo('shop')
    await sees('Your ACL user sees only its own load')
    await visit('Keys')
    await sees('No key that you may list matches')
    await switchTo('default')
  },

  async 'a user who may not see the sessions is not told that there are none'() {
    await redis('ACL', 'SETUSER', 'support', 'on', '>secret', '~cart:*', '+@all', '-@admin')
    await redis('MSET', 's:5', '52', 's:6', '52', 's:7', '52')
    await switchTo('support')
    await visit('Sessions')
    await find('52')
    await sees('this user may read no key under the session policies', region('Find a user').getByRole('alert'))
    await redis('ACL', 'SETUSER', 'support', '~t:*')
    await find('52')
    await sees('Your ACL user may not read all sessions', region('Find a user').locator('.warning'))
    await sees('Your ACL user sees no session of this user')
    assert.doesNotMatch(await region('Find a user').innerText(), /knows no session|has read \d+ of/)
    await check('restricted')
    await redis('ACL', 'SETUSER', 'support', '~s:5')
    await find('52')
    await press('Revoke all')
    await agree('everywhere', 'Revoke', 'Revoked 1 session of 52, but the user may still be logged in')
    await sees('Your ACL user may not read all sessions', outcomes)
    assert.equal(await redis('SESSION', 'COUNT', '52'), 2)
    await switchTo('default')
  },

  async 'every view shows that a node has died'() {
    await cluster('kill', 'n3')
    for (const view of ['Keys', 'Slow log', 'Sessions']) {
      await visit(view)
      await page.getByRole('heading', { name: view, level: 1 }).waitFor()
      await sees('n3 is down')
    }
    await check('banner')
    await visit('Show the cluster')
    await sees('Nothing is known of n3', region('Backup'))
  },
})
