// @ts-check
// The policies in force, and the presets that are offered while there is none.
import { ask, fill, get, may, post } from './api.js'
import { button, choice, code, count, empty, field, form, h, loading, number } from './dom.js'

/**
 * @typedef {{prefix: string, kind: string, value: string}} Policy
 * @typedef {{code: string, text: string}} Issue
 * @typedef {{name: string, prefix: string, path: string, users: number, anonymous: number, unreadable: number,
 *   guest: string, shape: string, blocked: boolean, issues: Issue[]}} Framework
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

/** @type {(prefix: string) => string} */
const keysOf = (prefix) => prefix ? `Keys under ${prefix}` : 'All keys'

/**
 * The route takes an empty prefix for the preset's own, which is right only for Koa.
 * @param {Framework} f
 */
const hasPresetRoute = (f) => f.prefix !== '' || f.name === 'koa'

/** @type {(issues: Issue[]) => HTMLElement[]} */
const listed = (issues) => issues.map((issue) => h('p', {}, issue.text))

/** @param {HTMLElement} offer for the presets, while there is no session policy */
export function policies(offer) {
  const list = h('div', {}, loading())

  /** @type {(path: string, values: Record<string, string>) => Promise<string>} */
  const change = (path, values) => post(path, values).then(update).then(() => 'The policies were changed.')

  const update = () => fill(list, async () => {
    /** @type {Policy[]} */
    const all = (await get('policies')).policies
    const none = !all.some(concernsSessions)
    fill(offer, async () => none && detected(await get('sessions/detect')))
    return all.length ? h('ul.policies', {}, all.map(item)) : empty('No policy is set')
  })

  /** @param {Policy} p */
  const item = (p) => h('li', {},
    h('div', {}, code(p.prefix || '""'), ' ', h('strong', {}, p.kind), ' ', code(p.value), h('p.meaning', {}, meaningOf(p))),
    may('policy|del') && h('button.plain', { type: 'button', 'aria-label': `Delete ${p.kind} of ${p.prefix || 'all keys'}`, onclick: () => remove(p) }, 'Delete'))

  /** @param {Policy} p */
  const remove = ({ prefix, kind }) => ask({
    title: 'Delete this policy?', verb: 'Delete the policy', danger: true,
    effect: `${keysOf(prefix)} lose their ${kind} policy, in all databases. ${losses[kind] ?? ''}`,
    run: () => change('policies/delete', { prefix, kind }),
  })

  /** @param {Framework} f */
  const usePreset = (f) => ask({
    title: `Use the ${f.name} preset?`, verb: 'Set the policies',
    effect: `Keys under ${f.prefix} are indexed by user, and a late write can no longer undo a logout. No session ends.`
      + (f.guest ? ` The user ${f.guest} counts as a guest.` : ''),
    run: () => change('policies/preset', { name: f.name, prefix: f.prefix, path: f.path, guest: f.guest, shape: f.shape }),
  })

  /** @param {Framework} f */
  const planned = (f) => h('div.health.info', {},
    h('div', {}, h('strong', {}, `These look like ${f.name === 'unknown' ? '' : f.name} sessions.`),
      h('p', {}, `${count(f.users + f.anonymous + f.unreadable, 'sampled key')} under `, code(f.prefix), `, ${number(f.users)} with a user. `,
        !f.blocked && (hasPresetRoute(f) ? 'The preset lets you find and revoke them.' : 'holdfast sessions detect --apply sets their preset.')),
      listed(f.issues)),
    !f.blocked && hasPresetRoute(f) && may('policy|preset') && button('Use the preset', () => usePreset(f), 'primary'))

  /** @param {{frameworks: Framework[], issues: Issue[]}} plan */
  const detected = ({ frameworks, issues }) => [...frameworks.map(planned), issues.length > 0 && h('div.health.info', {},
    h('div', {}, h('strong', {}, 'No session policy is set.'), listed(issues)))]

  /** @param {Record<string, string>} values */
  const set = (values) => ask({
    title: 'Set this policy?', verb: 'Change the policy',
    effect: `${keysOf(values.prefix)} get ${values.kind} ${values.value}, in all databases. ${meanings[values.kind]}`
      + (['lifetime', 'idle', 'cap'].includes(values.kind) ? ' Existing sessions beyond the limit end.' : ''),
    run: () => change('policies', values),
  })
  update()
  return [list, may('policy|set') && form('row', set, field('Prefix', 'prefix', { placeholder: 'sess:' }),
    choice('Kind', 'kind', Object.keys(meanings)), field('Value', 'value', { required: true }), h('button.plain', {}, 'Set policy'))]
}
