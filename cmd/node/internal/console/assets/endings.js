// @ts-check
// How sessions have ended, as SESSION HISTORY and SESSION EXPLAIN report it.
import { code, h, hint, table, time } from './dom.js'
import { shownIn } from './names.js'

/**
 * @typedef {{at: number, until?: number, handle: string | null, prefix: string, db: number | null, began: number | null,
 *   title: string, explanation: string}} Ending
 */

/** @param {Ending} e */
const causeOf = (e) => h('span', {}, h('strong', {}, `${e.title}.`), ' ', h('span.muted', {}, e.explanation))

/**
 * Returns the time of an ending, or the span of a mass ending.
 * @param {Ending} e
 */
const timeOf = (e) => e.until && e.until - e.at >= 1000 ? h('span', {}, time(e.at), ' to ', time(e.until)) : time(e.at)

/**
 * Returns the endings as a table, and says from when the history is complete.
 * @param {Ending[]} ended newest first
 * @param {number | null | undefined} since from when the history is complete; null if it is turned off
 */
export function endings(ended, since) {
  if (typeof since !== 'number') return [hint('The history of ended sessions is turned off: see session-history-seconds.')]
  return [
    ended.length > 0 && table('Ended sessions and dropped writes, newest first', ['Time', 'Cause', 'Handle', 'Prefix', 'Database', 'Began'],
      ended.map((e) => [timeOf(e), causeOf(e), e.handle ? code(e.handle) : 'unknown', e.db === null ? 'all' : shownIn(e, 'prefix'),
        e.db ?? 'all', e.began ? time(e.began) : '–'])),
    h('p.meaning', {}, ended.length ? '' : 'None is listed. ', 'The history is complete from ', time(since), ' on. What ended earlier may be missing.')]
}
