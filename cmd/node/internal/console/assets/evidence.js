// @ts-check
// What the session policies find in the keys, and what their fences have done.
import { ask } from './actions.js'
import { every, fill, get, lookUp, may, post, whyNot } from './api.js'
import { endings } from './endings.js'
import { button, card, code, empty, field, form, h, hint, loading, number, table, time } from './dom.js'
import { nameIn, shown, shownIn, typed } from './names.js'
import { suggestions } from './suggestions.js'

/**
 * @typedef {{prefix: string, warning: string | null} & Record<string, any>} Stats
 * @typedef {{at: number, handle: string, prefix: string, command: string, user: string | null, cause: string, observed: number,
 *   note?: string}} Drop
 * @typedef {{until: number, drops: string, observed: number}} Fence
 * @typedef {{handle: string, state: string, user: string | null, reason: string | null, expires: number | null, 'limited-by': string | null,
 *   policies: {prefix: string, kind: string, value: string}[], fences: Fence[], ended?: import('./endings.js').Ending[],
 *   'history-since'?: number | null}} Explanation
 */

/** @type {Record<string, string>} */
const causes = {
  late: 'It named a logged-out user',
  unreadable: 'It could not be read',
  recreates: 'It would have created the key again',
  blocked: 'The user was blocked',
}

/** @param {AbortSignal} signal */
export function evidence(signal) {
  /** @type {(title: string, meaning: string, command: string, content: () => HTMLElement[]) => HTMLElement} */
  const permitted = (title, meaning, command, content) => card(title, hint(meaning), ...may(command) ? content() : [whyNot(command)])
  return [
    permitted('Prefixes', 'What the session policies find under each key prefix.',
      'session|stats', () => [polled('sessions/stats', prefixes, signal)]),
    permitted('Dropped writes', 'The latest saves that would have brought an ended session back. The application got its usual reply.',
      'session|dropped', () => [polled('sessions/dropped', dropped, signal)]),
    permitted('Explain a key', 'Shows whether a key counts as a session, whose it is, and why its earlier sessions have ended.', 'session|explain', explainer)]
}

/**
 * Shows a route's answer, and renders it again only when it has changed, so that a button keeps the focus.
 * @param {string} route
 * @param {(answer: any) => HTMLElement | HTMLElement[]} show
 * @param {AbortSignal} signal
 */
function polled(route, show, signal) {
  const element = h('div.stack', {}, loading())
  let last = ''
  every(2000, signal, async () => {
    const answer = get(route)
    const text = await answer.then(JSON.stringify, String)
    if (text !== last) await fill(element, () => answer.then(show))
    last = text
  })
  return element
}

/** @type {Record<string, string>} */
const columnMeanings = {
  Keys: 'All keys under the policy.',
  Sessions: 'Keys in which somebody is logged in.',
  Users: 'Different users in those sessions.',
  Anonymous: 'Sessions in which nobody is logged in.',
  Unreadable: 'Values whose user Holdfast cannot tell, so a revoke can miss them.',
  Other: 'Keys that are not sessions, such as counters.',
  Dropped: 'Late writes that were dropped.',
  Observed: 'Late writes that a trial (dry run) has only counted.',
}

/** @param {{prefixes: Stats[]}} answer */
function prefixes({ prefixes }) {
  if (!prefixes.length) return empty('No session policy is set')
  const columns = Object.keys(columnMeanings)
  const warnings = prefixes.filter((p) => p.warning).map((p) => h('div.health.warning', {}, h('div', {},
    h('strong', {}, 'Under ', shownIn(p, 'prefix'), `, ${p.warning}.`),
    h('p', {}, 'A revoke by user can miss them. Explain one of the keys below, or run ', code('holdfast sessions detect'), '.'))))
  const indexing = prefixes.filter((p) => p.indexing).map((p) => h('p.muted', {}, 'The keys under ', shownIn(p, 'prefix'), ' are being indexed, so their figures are incomplete.'))
  return [...warnings, ...indexing, table('Keys by prefix', ['Prefix', ...columns],
    prefixes.map((p) => [shownIn(p, 'prefix'), ...columns.map((column) => number(p[column.toLowerCase()]))])),
  h('dl.glossary', {}, columns.map((column) => h('div', {}, h('dt', {}, column), h('dd', {}, columnMeanings[column]))))]
}

/** @param {{dropped: Drop[]}} answer */
function dropped({ dropped }) {
  if (!dropped.length) return empty('No dropped write is recorded', 'Holdfast notices a late write only under a policy "fence", or while the user is blocked.')
  const liftable = may('session|unfence')
  /** @type {(d: Drop) => HTMLElement} */
  const action = (d) => d.cause === 'blocked' && d.user ? liftBlock(nameIn(d, 'user')) : liftFence(d.handle)
  return table('The latest dropped writes', ['Time', 'Handle', 'Prefix', 'Command', 'User', 'Cause', ...liftable ? ['Action'] : []],
    dropped.map((d) => [time(d.at), code(d.handle), shownIn(d, 'prefix'), d.command, d.user ? shownIn(d, 'user') : '–',
      causes[d.cause] + (d.observed ? ` (only observed${d.note ? `: ${d.note}` : ''})` : ''), ...liftable ? [action(d)] : []]))
}

/** @param {import('./names.js').Name} user */
const liftBlock = (user) => lift('block', { user }, () => [shown(user)],
  'Lifting it again is harmless, and says whether it was still in force.')

/** @type {(handle: string, refresh?: () => unknown) => HTMLElement} */
const liftFence = (handle, refresh) => lift('fence', { handle }, () => ['the user of session ', code(handle)],
  'Explain the key to see whether it still has a fence. Lifting it again is harmless.', refresh)

/**
 * Returns the button that lifts a fence or a block.
 * @param {string} noun
 * @param {import('./names.js').Values} values
 * @param {() => import('./dom.js').Child[]} whom returns whom it keeps from logging in
 * @param {string} lost
 * @param {() => unknown} [refresh]
 */
const lift = (noun, values, whom, lost, refresh) => button(`Lift the ${noun}`, () => ask({
  title: `Lift this ${noun}?`, verb: 'Lift', danger: true, effect: ['A request that is still running can then log ', ...whom(), ' in again.'],
}, {
  name: [`Lift the ${noun} of `, ...whom()], route: 'sessions/unfence', values, lost, refresh,
  done: ({ lifted }) => lifted ? { text: `The ${noun} was lifted.` } : { text: [`Nothing was lifted: no ${noun} of `, ...whom(), ' is in force.'], idle: true },
}))

function explainer() {
  const result = h('div.stack', { 'aria-live': 'polite' })
  let refresh = () => {}

  /** @type {(key: import('./names.js').Name, db: string, entered?: string) => void} */
  function explain(key, db, entered = '') {
    refresh = () => lookUp(result, async () => [
      suggestions(entered, 'Explain', (other) => explain(other, db)),
      ...explanation(key, await post('sessions/explain', { key, db }))])
    refresh()
  }

  /** @type {(key: import('./names.js').Name, e: Explanation) => import('./dom.js').Child[]} */
  function explanation(key, e) {
    const limit = e['limited-by'] ? `, by its ${e['limited-by']}` : ''
    const facts = table('How the policies interpret the key', ['Fact', 'Value'], [
      ['Key', shown(key)],
      ['Handle', code(e.handle)],
      ['User', e.user ? shownIn(e, 'user') : '–'],
      ['Expires', e.expires ? h('span', {}, time(e.expires), limit) : '–'],
      ...e.policies.map((p) => [`Policy ${p.kind}`, h('span', {}, shownIn(p, 'value'), ' under ', shownIn(p, 'prefix'))]),
      ...e.fences.map((f) => ['Fence', h('span', {}, `${f.observed ? 'Observes' : 'Drops'} ${f.drops}, until `, time(f.until), ' ',
        may('session|unfence') && liftFence(e.handle, () => refresh()))])])
    return [h('p', {}, h('strong', {}, e.state), e.reason && `: ${e.reason}`),
      e.ended && (e.ended.length > 0 || e.state !== 'other') && h('div', {}, h('h3', {}, 'Ended sessions and dropped writes'), endings(e.ended, e['history-since'])),
      facts]
  }
  return [form('row', ({ key, db }) => explain(typed(key), db, key), field('Key', 'key', { required: true, autocomplete: 'off' }),
    field('Database', 'db', { type: 'number', min: '0', max: '255', value: '0' }), h('button.plain', {}, 'Explain')), result]
}
