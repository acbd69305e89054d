// Does in Chromium what docs/tutorial.md asks of its reader. test/release/tutorial_test.go runs the page's commands, and calls this
// script between them with the name of an action. With SCREENSHOTS=DIR, it saves the page's images there.
//
//     node tutorial.js CHROMIUM STATE_DIR ACTION [NODE]
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { chromium } from 'playwright-core'

const [executablePath, stateDir, action, node] = process.argv.slice(2)
const application = 'http://127.0.0.1:3000'
const browser = await chromium.launch({ executablePath, args: ['--disable-gpu'] })

// Opens the application in a window whose cookies last from one action to the next.
async function inWindow(name, use) {
  const path = `${stateDir}/${name}.json`
  const context = await browser.newContext({ storageState: existsSync(path) ? path : undefined, reducedMotion: 'reduce' })
  context.setDefaultTimeout(120_000)
  const page = await context.newPage()
  await page.goto(application)
  await use(page)
  await context.storageState({ path })
}

const sees = (page, text) => page.getByText(text).first().waitFor()
const heading = (page) => page.locator('h1').innerText()
const visits = async (page) => Number(await page.locator('b').innerText())

async function screenshot(page, name, width, height) {
  if (!process.env.SCREENSHOTS) return
  await page.setViewportSize({ width, height })
  await page.waitForTimeout(1500)
  await page.screenshot({ path: `${process.env.SCREENSHOTS}/tutorial-${name}.png` })
}

async function logIn(page) {
  await page.goto(application)
  await page.getByLabel('Name').fill('ada')
  await page.getByLabel('Password').fill('lovelace')
  await page.keyboard.press('Enter')
  await sees(page, 'Hello ada')
}

// Logs out while the slow page loads, and returns the heading of the first tab afterwards.
async function raceLogout(page) {
  for (let attempt = 1; ; attempt++) {
    let loaded = false
    const opened = page.context().waitForEvent('page').finally(() => { loaded = true })
    await page.getByRole('link', { name: 'A slow page' }).click()
    await page.waitForTimeout(2000)
    await page.getByRole('button', { name: 'Log out' }).click()
    await sees(page, 'Try ada')
    const inTime = !loaded
    const slow = await opened
    if (await heading(slow) === 'Hello ada' && inTime) break
    assert.ok(attempt < 20, 'no logout came while the slow page was loading')
    await logIn(page) // on a slow machine, the logout can come before or after the slow page
  }
  await page.reload()
  return heading(page)
}

const actions = {
  'log-in': async (page) => {
    await logIn(page)
    await page.reload()
    await page.reload()
    assert.equal(await visits(page), 3)
    await screenshot(page, 'login', 640, 400)
  },
  'after-kill': async (page) => {
    assert.equal(await visits(page), 4)
    await page.goto(`http://127.0.0.1:${node === '1' ? 8002 : 8001}`)
    await sees(page, `n${node} is down`)
    await sees(page, 'writes waited')
    if (process.env.SCREENSHOTS) await sees(page, 'commands/s at') // a new cluster has no history yet
    await screenshot(page, 'failover', 1280, 1012)
  },
  'race': async (page) => assert.equal(await raceLogout(page), 'Hello ada'),
  'race-with-policy': async (page) => {
    assert.equal(await raceLogout(page), 'Log in')
    await page.goto('http://127.0.0.1:8001')
    await page.getByRole('link', { name: 'Sessions', exact: true }).click()
    await sees(page, /^Late writes dropped[1-9]/)
    await screenshot(page, 'sessions', 1280, 580)
  },
  'log-in-twice': async (page) => {
    await logIn(page)
    await inWindow('private', logIn)
    await page.getByRole('link', { name: 'Your devices' }).click()
    await sees(page, 'Another device')
  },
  'after-revoke': async (page) => {
    assert.equal(await heading(page), 'Log in')
    await inWindow('private', async (other) => assert.equal(await heading(other), 'Log in'))
  },
}

try {
  await inWindow('main', actions[action])
} finally {
  await browser.close()
}
