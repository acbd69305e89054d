// @ts-check
// Who causes the load, and what uses the memory.
import { every, fill, get, hasCode, hasRight, whyNot } from './api.js'
import { bytes, card, code, empty, h, hint, loading, number, table } from './dom.js'
import { perSecond } from './history.js'

/**
 * @typedef {{user: string, commands: number, input: number, output: number, cost: number}} UserRate
 * @typedef {{kind: string, prefix: string, bytes: number}} Share
 */

/**
 * Returns a part of a whole as a bar and a percentage.
 * @type {(part: number, whole: number) => HTMLElement}
 */
function share(part, whole) {
  const percent = Math.min(100, 100 * part / (whole || 1))
  return h('span.share', {}, h('meter', { max: '100', value: percent.toFixed(1), 'aria-hidden': 'true' }),
    percent < 1 ? '< 1 %' : `${number(percent)} %`)
}

/** @param {AbortSignal} signal */
export function loadCard(signal) {
  const content = h('div', {}, loading())
  every(2000, signal, () => fill(content, async () => {
    /** @type {{users: UserRate[], missing: string[], confined: boolean}} */
    const { users, missing, confined } = await get('load')
    const whole = users.reduce((sum, u) => sum + u.cost, 0)
    const rows = users.map((u) => [u.user ? code(u.user) : 'All other users',
      perSecond(u.commands), `${bytes(u.input)}/s`, `${bytes(u.output)}/s`, share(u.cost, whole)])
    const none = confined || missing.length ? 'No load is reported' : 'No client is active'
    return [rows.length ? table('Load of the busiest users', ['User', 'Commands/s', 'Received', 'Sent', 'Share'], rows) : empty(none),
      confined && hint('Your ACL user sees only its own load.'),
      missing.length > 0 && hint(`Without the load at ${missing.join(', ')}, which did not report.`)]
  }))
  return card('Load by ACL user', hint('Current rates at all nodes. The share is of the estimated processor time.'), content)
}

/** @type {Record<string, string>} */
const kinds = {
  user: 'Users’ sessions', anonymous: 'Anonymous sessions', evictable: 'Anonymous sessions, evictable', other: 'Keys',
  companion: 'Companion keys of sessions', fences: 'Fences of ended sessions', 'evictable-fences': 'Fences, evictable',
  key: 'One key', unsampled: 'Functions, or keys that the sample has missed', rest: 'Everything smaller',
}

/** @param {Share} s */
function nameOf(s) {
  if (s.prefix) return h('span', {}, code(s.prefix), s.kind !== 'other' && h('span.muted', {}, ` ${kinds[s.kind]}`))
  return s.kind === 'other' ? 'Keys without a prefix that is safe to show' : kinds[s.kind]
}

/** @param {AbortSignal} signal */
export function memoryCard(signal) {
  if (!hasRight('scan')) return card('Memory by prefix', whyNot('scan'))
  const content = h('div', {}, loading())
  every(5000, signal, () => fill(content, () => get('memory').then(shares, (error) => {
    if (hasCode(error, 'NOPERM')) return empty('Not permitted', 'This needs an ACL user who may list all keys.')
    throw error
  })))
  return card('Memory by prefix', hint('Estimated from the large keys, and a sample of the others, in all databases.'), content)
}

/** @param {{used: number, limit: number, shares: Share[]}} memory */
function shares({ used, limit, shares }) {
  if (!shares.length) return empty('The store is empty')
  return [table('Largest shares of the memory', ['Prefix', 'Size', 'Share'], shares.map((s) => [nameOf(s), bytes(s.bytes), share(s.bytes, used)])),
    hint(`${bytes(used)} ${limit ? `of ${bytes(limit)} ` : ''}in use.`)]
}
