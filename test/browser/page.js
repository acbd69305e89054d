// Uses the console in happy-dom, which runs the page's scripts without drawing anything, and so needs no browser.
// The arguments are the URL of node n1 and the process id of n3, which this script kills.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { Browser } from 'happy-dom'

const [url, victim] = process.argv.slice(2)
const timeout = 120_000
const problems = []

// Nothing is drawn, so this takes the place of the chart library, and accepts every call.
const nothing = new Proxy(function () { return nothing }, { get: (_, name) => (name === Symbol.toPrimitive ? () => 0 : nothing), set: () => true, construct: () => nothing })

const browser = new Browser({ settings: { enableJavaScriptEvaluation: true, suppressInsecureJavaScriptEnvironmentWarning: true } })
const page = browser.newPage()
await page.goto(url, {
  beforeContentCallback(window) {
    window.uPlot = nothing
    window.addEventListener('error', (event) => problems.push(event.error?.stack ?? event.message))
  },
})
const { document, location } = page.mainFrame.window

async function sees(text, selector = 'main') {
  const deadline = Date.now() + timeout
  while (!document.querySelector(selector)?.textContent.includes(text)) {
    assert.deepEqual(problems, [])
    assert.ok(Date.now() < deadline, `${selector} does not show "${text}": ${document.body.textContent}`)
    await pause(20)
  }
}

function logIn(password) {
  document.querySelector('input[name=password]').value = password
  document.querySelector('form').requestSubmit()
}

function press(label) {
  [...document.querySelectorAll('button')].find((button) => button.textContent === label).click()
}

await sees('Log in to the cluster')
logIn('wrong')
await sees('invalid username-password')
logIn('secret')
await sees('Healthy')
await sees('leader', '.nodes')
await sees('POLICY SET sess: TOUCH 5%,local', '[aria-label=Hint]')

location.hash = '#keys'
await sees('<b>key</b>')

location.hash = '#sessions'
await sees('These look like express sessions')
press('Use the preset')
await sees('No session ends', 'dialog')
document.querySelector('dialog form').requestSubmit()
await sees('@json.(passport.user|', '[aria-label=Policies]')

location.hash = '#cluster'
process.kill(Number(victim), 'SIGKILL')
await sees('down', '[aria-label="Node n3"]')

assert.deepEqual(problems, [])
process.exit() // browser.close() would empty the document, into which a poll that is in flight still renders
