// @ts-check
// The charts of the last day, from the minutes that the node remembers.
import { every, failure, get } from './api.js'
import { chart, entry } from './chart.js'
import { count, duration, h, number, render, time } from './dom.js'

/**
 * @typedef {{at: number, rate: number, errors: number, p99: number, writeP99: number, rounds: number, missing: number,
 *   counted: number, logins: number, dropped: number, causes?: Record<string, number>}} Minute
 * @typedef {import('./chart.js').Row} Row
 * @typedef {import('./chart.js').Series} Series
 */

const minute = 60_000
const day = 24 * 60 * minute

/**
 * Calls show with the minutes of the last day, now and every two seconds. It fetches the whole day only once a minute, which picks up
 * the gaps that the node has filled from other nodes. It returns an element that says why the minutes are out of date, if they are.
 * @param {AbortSignal} signal
 * @param {(minutes: Minute[], now: number) => void} show
 */
function follow(signal, show) {
  const problem = h('div')
  /** @type {Minute[]} */
  let minutes = []
  let fetchedAll = -Infinity
  every(2000, signal, async () => {
    const since = performance.now() - fetchedAll < minute ? minutes.at(-2)?.at ?? 0 : 0
    try {
      const answer = await get('history', { since: String(since) })
      if (!since) fetchedAll = performance.now()
      minutes = [...minutes.filter((m) => m.at < since && m.at > answer.at - day), ...answer.minutes]
      render(problem)
      show(minutes, answer.at)
    } catch (error) {
      render(problem, failure(error))
    }
  })
  return problem
}

/**
 * Returns the data of a stepped chart, in which each row lasts for one step. The gaps are the time outside the observed minutes,
 * which may lie within a row.
 * @type {(rows: Row[], observed: Minute[], step: number, now: number) => import('./chart.js').Data}
 */
function steps(rows, observed, step, now) {
  const from = Math.min(rows[0]?.[0] ?? now, now - 15 * minute)
  const ends = [from, ...observed.map((m) => m.at + minute)]
  const gaps = ends.map((end, i) => [end, observed[i]?.at ?? now])
    .filter(([end, next], i) => next - end > (i === observed.length ? minute : 0)) // the present minute may lack its first round
  const closed = rows.flatMap((row, i) =>
    rows[i + 1]?.[0] === row[0] + step ? [row] : [row, /** @type {Row} */ ([row[0] + step, ...row.slice(1).map(() => null)])])
  return { rows: closed, from, to: Math.max(now, closed.at(-1)?.[0] ?? now), gaps, step }
}

/** @type {(ms: number) => string} */
const timeSpan = (ms) => ms < 120 * minute ? duration(ms) : `${number(Math.floor(ms / 36e5))} h ${Math.floor(ms / minute % 60)} min`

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
      pointed ? period(time(pointed[0], 'minute'), missing ? `, without ${count(missing, 'node')}` : '')
        : period(measured.length ? `The last day, with the peaks of ${count(measured.length, 'observed minute')}`
          : 'No minute of the last day is known'),
      ...series.map((s, i) => {
        const value = shown[i]?.[i + 1]
        return entry(s, typeof value === 'number' ? format(value) : '–', !pointed && !!value && h('span', {}, ' at ', time(shown[i][0], 'minute')))
      })]
  } })
  const throughput = peaks(perSecond, { name: 'commands/s', colour: 0, shape: 'area' }, { name: 'errors/s', colour: 3 })
  const latency = peaks(duration, { name: 'p99 of writes', colour: 2 }, { name: 'p99 of all', colour: 1 })
  const problem = follow(signal, (minutes, now) => {
    measured = minutes.filter((m) => m.rounds > 0)
    throughput.show(steps(measured.map((m) => [m.at, m.rate, m.errors]), measured, minute, now))
    latency.show(steps(measured.map((m) => [m.at, m.writeP99 || null, m.p99 || null]), measured, minute, now))
  })
  return { throughput: h('div.day', {}, throughput.element, problem), latency: h('div.day', {}, latency.element) }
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
  /** @type {Minute[]} */
  let observed = []
  const shown = chart({ series, format: (n) => number(n, 1), signal, height: 200, stepped: true, legend(rows, pointed) {
    const sums = series.map((_, i) => (pointed ? [pointed] : rows).reduce((sum, row) => sum + (row[i + 1] ?? 0), 0))
    const occurs = series.map((s, i) => s.shape !== 'bar' || rows.some((row) => row[i + 1])) // so the legend keeps still under the pointer
    const covered = observed.filter((m) => !pointed || m.at - m.at % step === pointed[0])
    const counted = covered.reduce((sum, m) => sum + m.counted, 0)
    return [
      pointed ? period(time(pointed[0], 'minute'), ' to ', time(pointed[0] + step, 'minute'), coverage(counted, step))
        : period(covered.length ? `Totals of the ${timeSpan(counted)} that the nodes have observed in the last day. A bar covers ${count(step / minute, 'minute')}.`
          : 'No minute of the last day is known'),
      ...series.map((s, i) => occurs[i] && entry(s, covered.length ? number(sums[i]) : '–')).reverse()]
  } })
  const problem = follow(signal, (minutes, now) => {
    observed = minutes.filter((m) => m.counted > 0 || m.logins > 0 || m.dropped > 0 || m.causes)
    step = minute * ([1, 5].find((size) => now - (observed[0]?.at ?? now) <= 96 * size * minute) ?? 15)
    /** @type {Map<number, number[]>} */
    const sums = new Map()
    for (const m of observed) {
      const at = m.at - m.at % step
      const counts = [...endings.map((e) => m.causes?.[e.cause] ?? 0), m.dropped, m.logins]
      sums.set(at, counts.map((n, i) => n + (sums.get(at)?.[i] ?? 0)))
    }
    shown.show(steps([...sums].map(([at, counts]) => [at, ...counts]), observed, step, now))
  })
  return h('div', {}, shown.element, problem)
}

/**
 * Says how much of a bar's time its figures cover, unless that is all of it. Rounds are not exactly on time.
 * @type {(counted: number, step: number) => string}
 */
const coverage = (counted, step) => counted > step - 5000 ? '' : counted ? `, of which ${duration(counted)} were observed` : ', not observed'
