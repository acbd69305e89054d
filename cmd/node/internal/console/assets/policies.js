// @ts-check
// The policies in force, and the presets that are offered while there is none.
import { ask } from './actions.js'
import { fill, get, may } from './api.js'
import { button, choice, code, count, empty, field, form, h, loading, number } from './dom.js'
import { nameIn, shown, shownIn, textOf, typed } from './names.js'

/**
 * @typedef {{prefix: string, kind: string, value: string}} Policy
 * @typedef {{code: string, text: string}} Issue
 * @typedef {{name: string, prefix: string, path: string, users: number, anonymous: number, unreadable: number,
 *   guest: string, shape: string, command?: string, issues: Issue[]}} Framework
 */

/** @type {Record<string, string>} what each kind of policy means */
const meanings = {
  user: 'Where a session\'s value holds the id of the logged-in user.',
  guest: 'This user id stands for visitors who are not logged in.',
  fence: 'For this long after a session has ended, a slow request cannot save it again.',
  mark: 'Holdfast adds an entry to each login, to tell a new login from a slow request\'s save.',
  lifetime: 'A session ends this long after its login.',
  idle: 'A session ends after this long without use.',
  cap: 'A user has at most this many sessions, and the least recently used one ends.',
  probation: 'A new session without a user ends after this long, unless it is read.',
  anonymous: 'Which sessions without a user are evicted when memory is full: those never read (unread), any (evict), or none (keep).',
  shape: 'Only keys with such an id after the prefix count as sessions.',
  field: 'Sessions are hashes, and this field holds the user.',
  ended: 'A session counts as logged out while this field holds 0.',
  touch: 'A key may expire this much later than asked, so that extending it rarely needs a write.',
  evict: 'How early these keys are evicted when memory is full.',
  accept: 'The status and a revoke do not warn of these issues of the session policies.',
}

/** @type {(p: Policy) => string} */
const meaningOf = (p) => p.value.toLowerCase() === 'off' ? 'This policy is turned off for the prefix.' : meanings[p.kind]

/** @type {Record<string, string>} what an operator may not expect of deleting a kind of policy */
const losses = {
  user: 'Their users can then be neither found nor revoked.',
  fence: 'A slow request can then undo a logout.',
  mark: 'The fence can then drop a new login on the same session id.',
  shape: 'Other keys under the prefix then count as sessions, and can be revoked or evicted.',
}

/** @type {(p: Policy) => boolean} */
const concernsSessions = (p) => !['touch', 'evict', 'accept'].includes(p.kind)

/** @type {(prefix: import('./names.js').Name) => import('./dom.js').Child[]} */
const keysOf = (prefix) => prefix.encoded ? ['keys under ', shown(prefix)] : ['all keys']

/** @type {(issues: Issue[]) => HTMLElement[]} */
const listed = (issues) => issues.map((issue) => h('p', {}, issue.text))

/** @param {HTMLElement} offer for the presets, while there is no session policy */
export function policies(offer) {
  const list = h('div', {}, loading())

  /** @type {(name: import('./dom.js').Child[], route: string, values: import('./names.js').Values) => import('./actions.js').Action} */
  const change = (name, route, values) => ({
    name, route, values, refresh: update, lost: 'See what is in force, under Policies or with POLICY LIST.',
    done: ({ deleted }) => deleted === 0 ? { text: 'Nothing was deleted: this policy is not set.', idle: true } : { text: 'The policies were changed.' },
  })

  const update = () => fill(list, async () => {
    /** @type {Policy[]} */
    const all = (await get('policies')).policies
    const none = !all.some(concernsSessions)
    fill(offer, async () => none && detected(await get('sessions/detect')))
    return all.length ? h('ul.policies', {}, all.map(item)) : empty('No policy is set')
  })

  /** @param {Policy} p */
  const item = (p) => h('li', {},
    h('div', {}, shownIn(p, 'prefix'), ' ', h('strong', {}, p.kind), ' ', shownIn(p, 'value'), h('p.meaning', {}, meaningOf(p))),
    may('policy|del') && h('button.plain', {
      type: 'button', 'aria-label': `Delete ${p.kind} of ${p.prefix ? textOf(nameIn(p, 'prefix')) : 'all keys'}`, onclick: () => remove(nameIn(p, 'prefix'), p.kind),
    }, 'Delete'))

  /** @type {(prefix: import('./names.js').Name, kind: string) => void} */
  const remove = (prefix, kind) => ask({
    title: 'Delete this policy?', verb: 'Delete the policy', danger: true,
    effect: ['In all databases, ', ...keysOf(prefix), ` lose their ${kind} policy. ${losses[kind] ?? ''}`],
  }, change([`Delete the ${kind} policy of `, ...keysOf(prefix)], 'policies/delete', { prefix, kind }))

  /** @param {Framework} f */
  function usePreset(f) {
    const values = Object.fromEntries(['name', 'prefix', 'path', 'guest', 'shape'].map((field) => [field, nameIn(f, field)]))
    ask({
      title: `Use the ${f.name} preset?`, verb: 'Set the policies',
      effect: ['The sessions among ', ...keysOf(values.prefix), ' are indexed by user, and a late write can no longer undo a logout. No session ends. ',
        ...f.guest ? ['The user ', shown(values.guest), ' counts as a guest. '] : [], 'The node runs ', code(f.command ?? ''), '.'],
    }, change([`Use the ${f.name} preset for `, ...keysOf(values.prefix)], 'policies/preset', { ...values, planned: '1' }))
  }

  /** @param {Framework} f */
  const planned = (f) => h('div.health.info', {},
    h('div', {}, h('strong', {}, `These look like ${f.name === 'unknown' ? '' : f.name} sessions.`),
      h('p', {}, `${count(f.users + f.anonymous + f.unreadable, 'sampled key')} under `, shownIn(f, 'prefix'), `, ${number(f.users)} with a user. `,
        f.command && 'The preset lets you find and revoke them.'),
      listed(f.issues)),
    f.command && may('policy|preset') && button('Use the preset', () => usePreset(f), 'primary'))

  /** @param {{frameworks: Framework[], issues: Issue[]}} plan */
  const detected = ({ frameworks, issues }) => [...frameworks.map(planned), issues.length > 0 && h('div.health.info', {},
    h('div', {}, h('strong', {}, 'No session policy is set.'), listed(issues)))]

  /** @param {Record<string, string>} values */
  const set = ({ prefix, kind, value }) => ask({
    title: 'Set this policy?', verb: 'Change the policy',
    effect: ['In all databases, ', ...keysOf(typed(prefix)), ` get ${kind} `, shown(typed(value)), `. ${meanings[kind]}`,
      ['lifetime', 'idle', 'cap'].includes(kind) && ' Existing sessions beyond the limit end.'],
  }, change([`Set the ${kind} policy of `, ...keysOf(typed(prefix))], 'policies', { prefix, kind, value }))
  update()
  return [list, may('policy|set') && form('row', set, field('Prefix', 'prefix', { placeholder: 'sess:' }),
    choice('Kind', 'kind', Object.keys(meanings)), field('Value', 'value', { required: true }), h('button.plain', {}, 'Set policy'))]
}
