// Finds, revokes, unblocks and deletes by names that are not what they look like.
import assert from 'node:assert/strict'
import { agree, check, cluster, dialog, dismissOutcomes, logIn, outcomes, page, press, redis, region, run, sees, urls, visit } from './chromium.js'

// Each name, percent-encoded, and how the page shows it.
const names = [
  ['%D9%85%DB%8C%E2%80%8C%D8%B1%D9%88%D9%85', '"می\\u200cروم"'],
  ['%E2%80%AEevil', '"\\u202eevil"'],
  ['a%FF%FEb', '"a\\xff\\xfeb"'],
  ['%ED%A0%80%C0%80', '"\\xed\\xa0\\x80\\xc0\\x80"'],
  ['42%20', '"42 "'],
  ['42%C2%A0', '"42\\u00a0"'],
  ['a%0D%0Ab', '"a\\r\\nb"'],
  ['nul%00', '"nul\\x00"'],
  ['%22a%5Cxff%5Cxfeb%22', '"\\"a\\\\xff\\\\xfeb\\""'], // what the third is shown as
  ['DOMAIN%5Cnina', 'DOMAIN\\nina'],
  ['a%2Bb%20%26c%3D%2541', 'a+b &c=%41'],
  ['%D7%A9%D7%9C%D7%95%D7%9D', 'שלום'],
]

const encoded = (...args) => cluster('do-encoded', ...args)
const finder = region('Find a user')

// Enters a name as the page shows it. If that has quotes, the page offers the name that it stands for.
async function enter(label, text, button, verb) {
  await page.getByLabel(label, { exact: true }).fill(text)
  await press(button)
  if (text.startsWith('"')) await press(`${verb} ${text}`)
}

// Asserts that the words after a name stand to the right of it, and in their order.
async function assertInOrder(paragraph) {
  const lefts = await paragraph.evaluate((p) => [p.firstChild, p.lastChild, p.lastChild].map((node, i) => {
    const range = new Range()
    range.selectNodeContents(node)
    if (i) range.setStart(node, 4 * i)
    if (i) range.setEnd(node, 4 * i + 1)
    return range.getBoundingClientRect().left
  }))
  assert.deepEqual(lefts, lefts.toSorted((a, b) => a - b))
}

const steps = Object.fromEntries(names.map(([name, text], i) => [text, async () => {
  await encoded('SET', `s:${i}`, name)
  await enter('User id', text, 'Find sessions', 'Find')
  await sees(`${text} has 1 session`, finder)
  await press('Revoke all')
  await assertInOrder(dialog.locator('p').first())
  await agree(`${text} is logged out everywhere`, 'Revoke', `Revoked 1 session of ${text}`)
  assert.equal(await redis('EXISTS', `s:${i}`), 0)

  await encoded('SESSION', 'REVOKE', 'USER', name, 'BLOCK', '10m')
  await encoded('SET', `s:${i}-again`, name)
  await press('Lift the block', region('Dropped writes').getByRole('row').filter({ has: page.getByText(text, { exact: true }) }))
  await agree(`log ${text} in again`, 'Lift', 'The block was lifted')
  assert.equal(await encoded('SESSION', 'UNFENCE', 'USER', name), 0)

  await press(`Delete evict of ${text}`)
  await agree(`keys under ${text} lose`, 'Delete the policy', 'The policies were changed')
  assert.equal(await encoded('POLICY', 'DEL', name, 'EVICT'), 0)

  await enter('Key', text, 'Explain', 'Explain')
  await sees(await encoded('SESSION', 'HANDLE', name), region('Explain a key'))
  await dismissOutcomes()
}]))

await run({
  async 'keys'() {
    await redis('POLICY', 'SET', 's:', 'USER', '@text')
    for (const [i, [name]] of names.entries()) {
      await encoded('POLICY', 'SET', name, 'EVICT', 'first')
      await encoded('SET', name, `value-${i}.`)
    }
    await page.goto(`${urls.n1}/#keys`)
    await logIn('default', 'secret')
    for (const [i, [, text]] of names.entries()) {
      await press(text)
      await sees(`value-${i}.`, dialog)
      await press('Close')
    }
    await visit('Sessions')
  },

  ...steps,

  async 'a pasted blank'() {
    await redis('SET', 's:42', '42')
    await page.getByLabel('User id').fill('42 ')
    await press('Find sessions')
    await sees('User "42 "', finder)
    await check('names')
    await press('Find 42')
    await sees('42 has 1 session', finder)
  },

  async 'a block that has ended'() {
    await press('Lift the block')
    await agree('in again', 'Lift', 'Nothing was lifted')
    await dismissOutcomes()
  },

  async 'a direction mark in a refusal'() {
    await page.getByLabel('Kind').selectOption('idle')
    await page.getByLabel('Value').fill('\u202esoon')
    await press('Set policy')
    await agree('"\\u202esoon"', 'Change the policy', 'Refused')
    assert.doesNotMatch(await outcomes.textContent(), /\u202e/)
  },
})
