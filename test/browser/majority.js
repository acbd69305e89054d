// Takes the majority away under the console, and gives it back.
import assert from 'node:assert/strict'
import { check, cluster, dialog, logIn, outcomes, page, press, redis, run, sees, urls, visit } from './chromium.js'

const controls = page.locator('#view').locator('button, input, select, a:not([href="#cluster"])') // the banner links to the health
const views = { Sessions: 'Find sessions', Keys: 'Search', 'Slow log': 'Refresh', Cluster: 'Download a backup' }

async function offersNothing(name) {
  await sees(/needs a majority/i)
  assert.deepEqual(await controls.allTextContents(), [], name)
  assert.equal(await page.locator('.error').count(), 0, name)
}

await run({
  async 'an open dialog closes'() {
    await redis('SET', `sess:${'1'.repeat(32)}`, '{"cookie":{},"passport":{"user":"ada"}}')
    await redis('ACL', 'SETUSER', 'reader', 'on', '>pw', '~*', '+@read')
    await page.goto(`${urls.n1}/#sessions`)
    await logIn('default', 'secret')
    await press('Use the preset')
    await cluster('kill', 'n2', 'n3')
    await dialog.waitFor({ state: 'detached' })
  },

  async 'no view has a control'() {
    for (const name of Object.keys(views)) {
      await visit(name)
      await page.getByRole('heading', { name, level: 1 }).waitFor()
      await offersNothing(name)
      await check(`no-majority-${name.replace(' ', '-')}`)
    }
    await sees('The majority is lost')
    await sees('“Remove” needs a majority')
    await sees('“Make leader” needs a majority')
  },

  async 'the controls return'() {
    await cluster('start')
    await sees('Make leader', page.getByRole('button'))
    for (const [name, control] of Object.entries(views)) {
      await visit(name)
      await sees(control, page.getByRole('button'))
    }
  },

  async 'a revoke that is under way keeps its outcome'() {
    await redis('POLICY', 'PRESET', 'express')
    await visit('Sessions')
    await page.getByLabel('User id').fill('ada')
    await press('Find sessions')
    await press('Revoke')
    await page.route('**/api/v1/sessions/revoke', async (call) => {
      await cluster('kill', 'n2', 'n3')
      await call.continue()
    })
    await press('Revoke', dialog)
    await sees(/needs a majority/i)
    const outcome = await outcomes.getByRole('alert').innerText()
    assert.match(outcome, /(Refused|Outcome unknown): Revoke session/)
    await check('no-majority-outcome')
    await cluster('start')
    await sees('Find sessions', page.getByRole('button'))
    await sees('Revoke session', outcomes)
    if (outcome.includes('Refused')) assert.equal(await redis('SESSION', 'COUNT', 'ada'), 1)
    await redis('SET', 'only', 'one')
    await redis('DEL', `sess:${'1'.repeat(32)}`)
  },

  async 'a user without INFO logs in meanwhile'() {
    await visit('Keys')
    await press('Log out')
    await cluster('kill', 'n2', 'n3')
    await logIn('reader', 'pw')
    await offersNothing('Keys')
    await cluster('start')
    await sees(/^1 key$/)
  },
})
