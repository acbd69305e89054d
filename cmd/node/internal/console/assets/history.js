// @ts-check
// The charts of the last day, from the minutes that the node remembers.
import { every, get } from './api.js'
import { chart, entry } from './chart.js'
import { count, duration, h, number, time } from './dom.js'

/**
 * @typedef {{at: number, rate: number, errors: number, p99: number, writeP99: number, rounds: number, missing: number,
 *   logins: number, dropped: number, causes?: Record<string, number>}} Minute
 * @typedef {import('./chart.js').Row} Row
 * @typedef {import('./chart.js').Series} Series
 */

const minute = 60_000

/**
 * Calls show with the minutes of the last day, now and every two seconds. It fetches the whole day only once a minute, which picks up
 * the gaps that the node has filled from other nodes.
 * @param {AbortSignal} signal
 * @param {(minutes: Minute[], now: number) => void} show
 */
function follow(signal, show) {
  /** @type {Minute[]} */
  let minutes = []
  let fetchedAll = 0
  every(2000, signal, async () => {
    const since = Date.now() - fetchedAll < minute ? minutes.at(-2)?.at ?? 0 : 0
    const answer = await get('history', { since: String(since) }).catch(() => null) // watch.js reports a node that does not answer
    if (!answer) return
    if (!since) fetchedAll = Date.now()
    minutes = [...minutes.filter((m) => m.at < since), ...answer.minutes]
    show(minutes, answer.at)
  })
}

/**
 * Returns the data of a stepped chart, in which each row lasts for one step and missing rows are gaps.
 * @type {(rows: Row[], step: number, now: number) => import('./chart.js').Data}
 */
function steps(rows, step, now) {
  const from = Math.min(rows[0]?.[0] ?? now, now - 15 * minute)
  const gaps = [[from, rows[0]?.[0] ?? now]]
  const closed = rows.flatMap((row, i) => {
    const end = row[0] + step
    const next = rows[i + 1]?.[0]
    if (next === end) return [row]
    if (end < now - minute) gaps.push([end, next ?? now])
    return [row, /** @type {Row} */ ([end, ...row.slice(1).map(() => null)])]
  })
  return { rows: closed, from, to: Math.max(now, closed.at(-1)?.[0] ?? now), gaps, step }
}

/** @type {(...children: import('./dom.js').Child[]) => HTMLElement} */
const period = (...children) => h('span.period', {}, children)

/** @param {number} n */
export const perSecond = (n) => number(n, n < 10 ? 1 : 0)

/**
 * Returns the charts of the cluster's throughput and latency.
 * @param {AbortSignal} signal
 */
export function trafficHistory(signal) {
  /** @type {Minute[]} */
  let measured = []

  /**
   * Returns a chart whose legend has the minute under the pointer, or else the highest values and when the first of them occurred.
   * @type {(format: (n: number) => string, ...series: Series[]) => ReturnType<typeof chart>}
   */
  const peaks = (format, ...series) => chart({ series, format, signal, height: 120, stepped: true, legend(rows, pointed) {
    const shown = series.map((_, i) => pointed ?? rows.reduce((a, b) => (b[i + 1] ?? -1) > (a[i + 1] ?? -1) ? b : a, rows[0]))
    const missing = measured.find((m) => m.at === pointed?.[0])?.missing
    return [
      pointed ? period(time(pointed[0], 'minute'), missing ? `, without ${count(missing, 'node')}` : '') : period('The last day, with its peaks'),
      ...series.map((s, i) => {
        const value = shown[i]?.[i + 1]
        return entry(s, typeof value === 'number' ? format(value) : '–', !pointed && !!value && h('span', {}, ' at ', time(shown[i][0], 'minute')))
      })]
  } })
  const throughput = peaks(perSecond, { name: 'commands/s', colour: 0, shape: 'area' }, { name: 'errors/s', colour: 3 })
  const latency = peaks(duration, { name: 'p99 of writes', colour: 2 }, { name: 'p99 of all', colour: 1 })
  follow(signal, (minutes, now) => {
    measured = minutes.filter((m) => m.rounds > 0)
    throughput.show(steps(measured.map((m) => [m.at, m.rate, m.errors]), minute, now))
    latency.show(steps(measured.map((m) => [m.at, m.writeP99 || null, m.p99 || null]), minute, now))
  })
  return { throughput: h('div.day', {}, throughput.element), latency: h('div.day', {}, latency.element) }
}

/** The causes by which a user loses a session. A change of id or of database is none. */
const endings = [
  { cause: 'logout', name: 'logged out', colour: 1 },
  { cause: 'ttl', name: 'expired', colour: 4 },
  { cause: 'idle', name: 'idle too long', colour: 5 },
  { cause: 'lifetime', name: 'at their lifetime', colour: 6 },
  { cause: 'cap', name: 'over the cap', colour: 7 },
  { cause: 'revoke', name: 'revoked', colour: 8 },
  { cause: 'eviction', name: 'evicted', colour: 3 },
  { cause: 'flush', name: 'flushed', colour: 9 },
  { cause: 'replaced', name: 'replaced by another user', colour: 10 },
  { cause: 'fence', name: 'ended by a fence', colour: 11 },
].reverse()

/**
 * Returns the chart of logins, endings by cause, and dropped writes.
 * @param {AbortSignal} signal
 */
export function sessionHistory(signal) {
  /** @type {Series[]} */
  const series = [
    ...endings.map((e) => ({ ...e, shape: /** @type {const} */ ('bar') })),
    { name: 'late writes dropped', colour: 2 }, { name: 'logged in', colour: 0 }]
  let step = minute
  const shown = chart({ series, format: (n) => number(n, 1), signal, height: 200, stepped: true, legend(rows, pointed) {
    const sums = series.map((_, i) => (pointed ? [pointed] : rows).reduce((sum, row) => sum + (row[i + 1] ?? 0), 0))
    const occurs = series.map((s, i) => s.shape !== 'bar' || rows.some((row) => row[i + 1])) // so the legend keeps still under the pointer
    return [
      pointed ? period(time(pointed[0], 'minute'), ' to ', time(pointed[0] + step, 'minute'))
        : period(`Totals of the last day. A bar covers ${count(step / minute, 'minute')}.`),
      ...series.map((s, i) => occurs[i] && entry(s, pointed?.at(-1) === null ? '–' : number(sums[i]))).reverse()]
  } })
  follow(signal, (minutes, now) => {
    step = minute * ([1, 5].find((size) => now - (minutes[0]?.at ?? now) <= 96 * size * minute) ?? 15)
    /** @type {Map<number, number[]>} */
    const sums = new Map()
    for (const m of minutes) {
      const at = m.at - m.at % step
      const counts = [...endings.map((e) => m.causes?.[e.cause] ?? 0), m.dropped, m.logins]
      sums.set(at, counts.map((n, i) => n + (sums.get(at)?.[i] ?? 0)))
    }
    shown.show(steps([...sums].map(([at, counts]) => [at, ...counts]), step, now))
  })
  return shown.element
}
