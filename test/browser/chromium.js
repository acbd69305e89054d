// What the scripts for Chromium share. chromium_test.go has the cluster, and answers each line of JSON that this prints.
// With SCREENSHOTS=DIR, every checked view is also saved in light and dark, wide and narrow. PATIENCE bounds each wait, in seconds.
// CONTEXT has further options of Playwright's browser context, as JSON. TRUSTED is the file of a certificate to accept.
import assert from 'node:assert/strict'
import { X509Certificate, hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import axe from 'axe-core'
import { chromium } from 'playwright-core'

const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
export async function cluster(...request) {
  console.log(JSON.stringify(request))
  return JSON.parse((await answers.next()).value)
}
export const redis = (...args) => cluster('do', ...args)
export const redisAt = (node, ...args) => cluster('do-at', node, ...args)
export const urls = await cluster('urls')

// Chromium has no option for a CA's file, but accepts a certificate by the hash of its key.
const trusted = process.env.TRUSTED && new X509Certificate(await readFile(process.env.TRUSTED)).publicKey.export({ type: 'spki', format: 'der' })
const trusting = trusted ? [`--ignore-certificate-errors-spki-list=${hash('sha256', trusted, 'base64')}`] : []

export const browser = await chromium.launch({
  executablePath: process.argv[2],
  args: ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', ...trusting],
})
const wide = { width: 1280, height: 900 }
const narrow = { width: 375, height: 740 }
export const context = await browser.newContext({ viewport: wide, reducedMotion: 'reduce', ...JSON.parse(process.env.CONTEXT ?? '{}') })
context.setDefaultTimeout(Number(process.env.PATIENCE ?? 60) * 1000)
export const page = await context.newPage()
const problems = []
page.on('pageerror', (error) => problems.push(error.stack))
page.on('console', (message) => /Content.Security.Policy|Trusted/.test(message.text()) && problems.push(message.text()))

export const sees = (text, within = page) => within.getByText(text).first().waitFor()
export const region = (name) => page.getByRole('region', { name, exact: true })
const buttons = (name, within = page) => within.getByRole('button', { name, exact: true })
export const press = (name, within) => buttons(name, within).first().click()
export const visit = (name) => page.getByRole('link', { name, exact: true }).click()
export const dialog = page.locator('dialog')
export const outcomes = page.locator('#outcomes')

export async function agree(effect, verb, outcome) {
  await sees(effect, dialog)
  await press(verb, dialog)
  await sees(outcome, outcomes)
}

export async function logIn(user, password) {
  await page.getByLabel('User', { exact: true }).fill(user)
  await page.getByLabel('Password').fill(password)
  await page.keyboard.press('Enter')
}

// Agrees to the download of a backup, and returns the file that the browser has saved.
export async function downloadBackup() {
  await press('Download a backup')
  const [download] = await Promise.all([page.waitForEvent('download'), agree('unencrypted', 'Download', 'The whole backup has arrived')])
  return readFile(await download.path(), 'latin1')
}

export async function dismissOutcomes() {
  while (await buttons('Dismiss', outcomes).count()) await press('Dismiss', outcomes)
}

let looks = 0

// Runs axe-core, in the two schemes and widths by turns, and looks for cut tables and for markup that became elements.
// Without `audits` it leaves out axe-core, which needs the page's clock to run.
export async function check(name, { audits = true } = {}) {
  const look = async (colorScheme, size) => {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize(size)
  }
  for (const scheme of process.env.SCREENSHOTS ? ['light', 'dark'] : []) {
    for (const size of [wide, narrow]) {
      await look(scheme, size)
      await page.waitForTimeout(300)
      await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}-${scheme}-${size.width}.png`, fullPage: true })
    }
  }
  await look('light', narrow)
  const cutTables = await page.evaluate(() =>
    [...document.querySelectorAll('.scroll')].filter((table) => table.scrollWidth > table.clientWidth).map((table) => table.ariaLabel))
  for (const table of cutTables) problems.push(`${name}: the table "${table}" is cut on a phone`)
  await look(looks % 2 ? 'dark' : 'light', looks++ % 3 === 1 ? narrow : wide)
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source)
  const { violations = [] } = audits && await page.evaluate(() => window.axe.run({ resultTypes: ['violations'], preload: false }))
  for (const v of violations.filter((v) => ['serious', 'critical'].includes(v.impact))) problems.push(`${name}: ${v.id}: ${v.nodes[0].html} ${v.nodes[0].failureSummary}`)
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) problems.push(`${name} is wider than the screen`)
  assert.equal(await page.locator('#injected, img[src=x]').count(), 0)
  await look('light', wide)
}

// Runs the steps in order, and ends the process.
export async function run(steps) {
  try {
    for (const [name, step] of Object.entries(steps)) {
      console.error(name)
      await step()
    }
    assert.deepEqual(problems, [])
  } catch (error) {
    console.error(error, problems, (await page.locator('body').innerText()).replaceAll('\n', ' '))
    process.exitCode = 1
  }
  await Promise.race([browser.close(), pause(20_000)]) // Playwright kills it at exit
  process.exit()
}
