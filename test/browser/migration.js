// Shows the console of a cluster that a migration has made a copy, and then the authoritative side.
import assert from 'node:assert/strict'
import { check, logIn, page, press, redis, run, sees, urls, visit } from './chromium.js'

const record = (phase) => `owner ${phase} id redis://old:6379 3 ${Date.now()}`

await run({
  async 'a copy offers no revoke and no preset'() {
    await redis('MSET', `sess:${'1'.repeat(32)}`, '{"cookie":{},"passport":{"user":"ada"}}', '', 'empty', 'two  spaces', 'x')
    await page.goto(`${urls.n1}/#sessions`)
    await logIn('default', 'secret')
    await sees('Use the preset')
    await redis('MIGRATION', 'SET', '', record('copied'))
    await sees('only a copy of the old Redis')
    assert.equal(await page.locator('#view').locator('button, input').count(), 0)
    await check('migration-sessions')
  },

  async 'odd key names are visible'() {
    await visit('Keys')
    await sees('only a copy of the old Redis')
    await page.getByRole('button', { name: '""', exact: true }).waitFor()
    assert.equal(await page.getByRole('button', { name: 'two spaces' }).innerText(), 'two  spaces')
  },

  async 'after the switch a phone can revoke'() {
    await visit('Sessions')
    await redis('MIGRATION', 'SET', 'owner copied', record('switched'))
    await sees('Use the preset')
    await redis('POLICY', 'PRESET', 'express')
    await page.setViewportSize({ width: 375, height: 740 })
    await page.getByLabel('User id').first().fill('ada')
    await press('Find sessions')
    const { x, width } = await page.getByRole('button', { name: 'Revoke', exact: true }).boundingBox()
    assert.ok(x + width <= 375, `Revoke ends at ${x + width}`)
  },
})
