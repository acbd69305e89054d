// @ts-check
// How sessions have ended, as SESSION HISTORY and SESSION EXPLAIN report it.
import { code, h, hint, table, time } from './dom.js'

/**
 * @typedef {{at: number, cause: string, handle: string | null, prefix: string, db: number | null, began: number | null,
 *   command: string | null, by: string | null}} Ending
 */

/** @type {Record<string, string[]>} The name of each cause, and what it means. */
const causes = {
  logout: ['Logout', 'A client deleted the session, or saved it without the user.'],
  ttl: ['Expired', 'The TTL that the application had set ran out.'],
  idle: ['Idle too long', 'The policy IDLE ended it.'],
  lifetime: ['Lifetime reached', 'The policy LIFETIME ended it.'],
  cap: ['Too many sessions', 'The policy CAP ended it to make room for a newer one.'],
  revoke: ['Revoked', ''],
  eviction: ['Evicted', 'The memory was full.'],
  flush: ['Flushed', 'The whole database was emptied.'],
  replaced: ['Replaced', 'Another user logged in on the same key.'],
  fence: ['Ended by a fence', 'Holdfast ended it, so that a login that it had dropped gets a new id.'],
  restore: ['Restored', 'The cluster was restored to this time, which lost all later logins.'],
  'new-id': ['New id', 'Not a logout: the session goes on under another id.'],
  moved: ['Moved', 'It was put into another database.'],
  dropped: ['Write dropped', 'A late save would have brought the ended session back.'],
  blocked: ['Login dropped', 'A revoke had blocked the user.'],
}

/** @param {Ending} e */
function causeOf(e) {
  const [name, meaning] = causes[e.cause] ?? [e.cause, '']
  const command = e.command?.replace('|', ' ').toUpperCase()
  const author = command && (e.by ? `The ACL user ${e.by} ran ${command}.` : `The command was ${command}.`)
  const doubt = !e.handle && e.cause !== 'restore' && 'This applies only if the user had a session there.'
  return h('span', {}, h('strong', {}, `${name}.`), ' ', h('span.muted', {}, [meaning, author, doubt].filter(Boolean).join(' ')))
}

/**
 * Returns the endings as a table, and says how far back the history reaches.
 * @param {Ending[]} ended newest first
 * @param {number | null | undefined} since from when the history is complete; null if it is turned off
 */
export function endings(ended, since) {
  if (typeof since !== 'number') return [hint('The history of ended sessions is turned off: see session-history-seconds.')]
  return [
    ended.length > 0 && table('Ended sessions and dropped writes, newest first', ['Time', 'Cause', 'Handle', 'Prefix', 'Database', 'Began'],
      ended.map((e) => [time(e.at), causeOf(e), e.handle ? code(e.handle) : 'unknown', e.db === null ? 'all' : code(e.prefix || '""'),
        e.db ?? 'all', e.began ? time(e.began) : '–'])),
    h('p.meaning', {}, ended.length ? 'The history reaches back to ' : 'None is recorded. The history reaches back to ', time(since), '.')]
}
