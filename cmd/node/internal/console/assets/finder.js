// @ts-check
// Finds a user's sessions, and revokes them.
import { ask } from './actions.js'
import { get, lookUp, may } from './api.js'
import { button, code, count, empty, field, form, h, hint, table, time } from './dom.js'
import { endings } from './endings.js'
import { shown, shownIn, typed } from './names.js'
import { suggestions } from './suggestions.js'

/**
 * @typedef {import('./names.js').Name} Name
 * @typedef {{handle: string, prefix: string, db: number, began: number, seen: number | null, expires: number | null,
 *   'predates-policy'?: number}} Session
 * @typedef {{unknown: string[], none?: string, checked?: string}} Coverage unknown says why an answer may miss sessions, and none
 *   what an empty one means
 * @typedef {{ended?: import('./endings.js').Ending[], since?: number | null, truncated?: boolean, noHistory?: string}} History
 * @typedef {{total: number, sessions: Session[]} & Coverage & History} Found
 * @typedef {{revoked: number, mayRemain: boolean, applications?: string[]} & Coverage} Revoked
 */

/**
 * Returns when a session began, was last seen and expires. For a session that is older than its policy or was imported, the store
 * has only the time at which it found it.
 * @param {Session} s
 */
function timesOf(s) {
  const isOlder = Boolean(s['predates-policy'])
  return [
    isOlder ? h('span', {}, 'unknown, before ', time(s.began)) : time(s.began),
    s.seen ? time(s.seen) : 'unknown',
    s.expires ? time(s.expires) : 'never']
}

/** @type {(user: Name, answer: Revoked) => import('./actions.js').Result} */
function outcomeOf(user, answer) {
  const { revoked, applications = [], unknown, mayRemain } = answer
  return {
    text: [revoked ? `Revoked ${count(revoked, 'session')} of ` : 'Revoked no session of ', shown(user),
      mayRemain ? ', but the user may still be logged in.' : '.',
      applications.length > 1 && ` The id had sessions in several applications: ${applications.join('; ')}.`],
    doubts: unknown, idle: !revoked,
  }
}

export function finder() {
  const found = h('div.found', { 'aria-live': 'polite' })
  let refresh = () => {}

  /** @type {(user: Name, values: import('./names.js').Values) => Omit<import('./actions.js').Action, 'name'>} */
  const revocation = (user, values) => ({
    route: 'sessions/revoke', values: { user, ...values }, done: (answer) => outcomeOf(user, answer), refresh: () => refresh(),
    lost: 'The user may still be logged in. Find the user again when a node answers, and revoke what is left.',
  })

  /** @type {(user: Name, handle: string) => void} */
  const revokeOne = (user, handle) => ask({
    title: 'Revoke this session?', verb: 'Revoke', danger: true, effect: [shown(user), ' is logged out of session ', code(handle), '.'],
  }, { name: ['Revoke session ', code(handle), ' of ', shown(user)], ...revocation(user, { handle }) })

  /**
   * If the user agrees to a revoke in one application, the node refuses it should the id have sessions in another by then.
   * @type {(user: Name, answer: Found) => void}
   */
  function revokeAll(user, { total, sessions }) {
    const applications = new Set(sessions.map((s) => `${s.db} ${s.prefix}`)).size
    const isSingle = applications === 1 && total === sessions.length
    const spread = applications > 1 ? 'This id has sessions in several applications' : 'The older sessions of this id may be in other applications'
    ask({
      title: 'Revoke all sessions of this user?', verb: 'Revoke', danger: true,
      effect: [shown(user), ' is logged out everywhere.', !isSingle && ` ${spread}, where it may be different people.`],
    }, { name: ['Revoke all sessions of ', shown(user)], ...revocation(user, { all: '1', single: isSingle ? '1' : '0' }) })
  }

  /** @type {(user: Name, entered?: string) => void} */
  function find(user, entered = '') {
    refresh = () => lookUp(found, async () => {
      /** @type {Found} */
      const answer = await get('sessions/list', { user })
      const { ended, since, truncated, noHistory, unknown } = answer
      return [suggestions(entered, 'Find', find),
        unknown.length > 0 && h('div.health.warning', {}, h('div', {}, unknown.map((sentence) => h('p', {}, sentence)))),
        ...answer.total ? live(user, answer) : [nobody(user, answer)], h('h3', {}, 'Ended sessions and dropped writes'),
        ...ended ? endings(ended, since) : [hint(`They cannot be shown: ${noHistory}.`)],
        truncated && hint('Only the latest are shown. SESSION HISTORY with a LIMIT lists more.')]
    })
    refresh()
  }

  /** @type {(user: Name, answer: Found) => HTMLElement} */
  const nobody = (user, { none, checked }) => empty(['User ', shown(user)], [none, ' ', checked])

  /** @type {(user: Name, answer: Found) => HTMLElement[]} */
  function live(user, answer) {
    const { total, sessions, checked = '' } = answer
    const revocable = may('session|revoke')
    return [
      h('div.foot', {}, h('p', {}, h('strong', {}, shown(user)), ` has ${count(total, 'session')}`, total > sessions.length && `; the newest ${sessions.length} are shown`),
        revocable && button('Revoke all', () => revokeAll(user, answer), 'danger')),
      table('Sessions of the user', [...revocable ? ['Action'] : [], 'Handle', 'Prefix', 'Database', 'Began', 'Last seen', 'Expires'], sessions.map((s) => [
        ...revocable ? [button('Revoke', () => revokeOne(user, s.handle))] : [], // first, so that a phone shows it
        code(s.handle), shownIn(s, 'prefix'), s.db, ...timesOf(s)])),
      hint(`A handle is a hash that stands for the session's key, and is safe to share. "Last seen" can be 30 s behind. ${checked}`)]
  }
  return [form('row', ({ user }) => find(typed(user), user), field('User id', 'user', { required: true }), h('button.primary', {}, 'Find sessions')), found]
}
