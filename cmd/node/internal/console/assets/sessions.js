// @ts-check
import { ask, copyWarning, every, fill, get, may, post, whyNot } from './api.js'
import { endings } from './endings.js'
import { evidence } from './evidence.js'
import { sessionHistory } from './history.js'
import { policies } from './policies.js'
import { button, card, code, count, empty, field, form, h, hint, loading, number, table, time } from './dom.js'

/**
 * @typedef {{handle: string, prefix: string, db: number, began: number, seen: number, expires: number | null,
 *   'predates-policy'?: number}} Session
 * @typedef {{unreadable: number, doubt?: string, gaps?: string[], notes?: string[], exempt?: string[], checked?: string}} Coverage
 * @typedef {{ended?: import('./endings.js').Ending[], since?: number | null, truncated?: boolean, noHistory?: string}} History
 * @typedef {{total: number, sessions: Session[]} & Coverage & History} Found
 */

/** @param {AbortSignal} signal */
export function sessionsView(signal) {
  const warning = copyWarning()
  if (warning) return [warning]
  const offer = h('div.stack')
  return [offer, ...may('info') ? figures(signal) : [card('Figures', whyNot('info'))],
    card('Find a user', hint('Lists where a user is logged in, and why earlier sessions have ended. Enter the id that your application stores in the session.'),
      ...may('session|list') ? finder() : [whyNot('session|list')]),
    ...evidence(signal),
    card('Policies', hint('A policy is a rule for all keys that begin with a prefix, in all databases.'),
      ...may('policy|list') ? policies(offer) : [whyNot('policy|list')])]
}

const tileTexts = [
  ['sessions', 'Sessions', 'Stored sessions in which somebody is logged in.'],
  ['users', 'Users', 'Different users who have such a session.'],
  ['fences', 'Active fences', 'Recently ended sessions that a slow request cannot bring back.'],
  ['dropped', 'Late writes dropped', 'Saves that came after a logout or a revoke, and would have undone it.'],
]

/** @param {AbortSignal} signal */
function figures(signal) {
  const tiles = h('div', {}, loading())
  every(2000, signal, () => fill(tiles, async () => {
    const s = await get('sessions')
    return [h('dl.tiles', {}, tileTexts.map(([field, name, meaning]) =>
      h('div.card', {}, h('dt', {}, name), h('dd', {}, number(s[field])), h('dd.meaning', {}, meaning)))),
    s.indexing && h('p.muted', {}, 'Existing keys are being indexed, so these figures are incomplete.'),
    s.unreadable > 0 && h('p.muted', {}, `${count(s.unreadable, 'value')} cannot be read, and a revoke by user may miss them.`)]
  }))
  return [tiles, card('Logins and endings',
    hint('The bars count ended sessions by cause. A session that goes on under a new id has not ended. Shaded periods have no figures.'),
    h('div.day', {}, sessionHistory(signal)))]
}

/** @type {(unreadable: number) => string} */
const missed = (unreadable) => `${count(unreadable, 'session')} cannot be read and may be this user's.`

/**
 * Says why the index may lack sessions of a user.
 * @param {Coverage} coverage
 */
const caveats = ({ unreadable, doubt, gaps = [], notes = [], exempt = [] }) => [
  unreadable && missed(unreadable),
  doubt && `The user may have sessions that a revoke does not end, because ${doubt}.`,
  ...gaps,
  ...notes,
  ...exempt.map((prefix) => `Sessions under "${prefix}" are unprotected on purpose.`),
].filter(Boolean).join(' ')

/**
 * Returns when a session began, was last seen and expires. For a session that is older than its policy, the store has only the
 * time at which the policy found it.
 * @param {Session} s
 */
function timesOf(s) {
  const isOlder = Boolean(s['predates-policy'])
  return [
    isOlder ? h('span', {}, 'unknown, before ', time(s.began)) : time(s.began),
    isOlder && s.seen <= s.began ? 'unknown' : time(s.seen),
    s.expires ? time(s.expires) : 'never']
}

function finder() {
  const found = h('div', { 'aria-live': 'polite' })

  /** @type {(user: string, handle?: string, applications?: number) => void} */
  const revoke = (user, handle, applications = 1) => ask({
    title: handle ? 'Revoke this session?' : 'Revoke all sessions of this user?', verb: 'Revoke', danger: true,
    effect: `${user} is logged out ${handle ? `of session ${handle}` : 'everywhere'}.`
      + (applications > 1 ? ` This id has sessions in ${applications} applications, where it may be different people.` : ''),
    async run() {
      const { revoked, unreadable, doubt } = await post('sessions/revoke', handle ? { user, handle } : { user, all: '1' })
      await find(user)
      if (unreadable) return `Revoked ${count(revoked, 'session')}, but ${missed(unreadable)}`
      if (doubt) return `Revoked ${count(revoked, 'session')}, but the user may still be logged in, because ${doubt}.`
      return `Revoked ${count(revoked, 'session')}.`
    },
  })

  /** @param {string} user */
  const find = (user) => fill(found, async () => {
    /** @type {Found} */
    const answer = await get('sessions/list', { user })
    const { ended, since, truncated, noHistory } = answer
    return [...live(user, answer), h('h3', {}, 'Ended sessions and dropped writes'),
      ...ended ? endings(ended, since) : [hint(`They cannot be shown: ${noHistory}.`)],
      truncated && hint('Only the latest are shown. SESSION HISTORY with a LIMIT lists more.')]
  })

  /** @type {(user: string, answer: Found) => (HTMLElement | false)[]} */
  function live(user, { total, sessions, ended, ...coverage }) {
    const caveat = caveats(coverage)
    if (!total && caveat) return [empty(`No session of ${user} was found`, caveat)]
    if (!total && ended?.some((e) => e.handle)) return [empty(`${user} has no live session`, coverage.checked)]
    if (!total) return [empty(`The cluster knows no session of ${user}`, 'The id must be exactly what a session holds at the path of its policy "user". ' + (coverage.checked ?? ''))]
    const applications = new Set(sessions.map((s) => `${s.db} ${s.prefix}`)).size
    const revocable = may('session|revoke')
    return [
      caveat !== '' && h('div.health.warning', {}, h('p', {}, caveat)),
      h('div.foot', {}, h('p', {}, h('strong', {}, user), ` has ${count(total, 'session')}`, total > sessions.length && `; the newest ${sessions.length} are shown`),
        revocable && button('Revoke all', () => revoke(user, undefined, applications), 'danger')),
      table('Sessions of the user', [...revocable ? ['Action'] : [], 'Handle', 'Prefix', 'Database', 'Began', 'Last seen', 'Expires'], sessions.map((s) => [
        ...revocable ? [button('Revoke', () => revoke(user, s.handle))] : [], // first, so that a phone shows it
        code(s.handle), code(s.prefix), s.db, ...timesOf(s)])),
      hint('A handle is a hash that stands for the session\'s key, and is safe to share. "Last seen" can be 30 s behind. ' + (coverage.checked ?? ''))]
  }
  return [form('row', ({ user }) => find(user), field('User id', 'user', { required: true }), h('button.primary', {}, 'Find sessions')), found]
}
