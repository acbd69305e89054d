// @ts-check
// Polls the cluster whichever view is open, so that the charts have a history and the loss of the page's node is noticed.
import { get, hasCode, login, may, reasonOf } from './api.js'
import { h, part, render, time } from './dom.js'
import { redateTimes } from './times.js'

/**
 * @typedef {{url: string, version: string, memory: number, memoryLimit: number, diskFree: number, diskSize: number, diskError: string,
 *   certificate: number}} Report
 * @typedef {{id: string, address: string, self: boolean, up: boolean, leader: boolean, voter: boolean, state: string, lag: number,
 *   skew: number | null, report: Report | null}} Member
 * @typedef {{at: number, kind: string, node: string, term: number, previous: string, cause: string, detail: string, waited: number}} Change
 * @typedef {{at: number, rate: number | null, p50: number | null, p99: number | null}} Traffic
 * @typedef {{phase: string, source: string, keys: number, at: number}} Migration
 * @typedef {{level: string, summary: string, remedy: string}} Finding
 * @typedef {{at: number, health: Finding & {findings: Finding[]}, members: Member[], events: Change[], hints?: string[],
 *   failuresTolerated: number, traffic: Traffic | null, migration: Migration | null, copy: boolean,
 *   backups: import('./backup.js').Backups}} Cluster
 */

const interval = 500
export const historyTime = 5 * 60_000

/** For how many milliseconds a measurement of the traffic counts as the current one. */
const trafficTime = 5000

/** @type {{cluster: Cluster | null, history: Traffic[]}} After each change, window gets the event `cluster`. */
export const watched = { cluster: null, history: [] }

/** @param {Cluster} cluster */
function record(cluster) {
  const { traffic } = cluster
  const history = watched.history.filter(({ at }) => at > cluster.at - historyTime)
  const last = history.at(-1)
  if (last && last.rate !== null && (traffic ?? cluster).at - last.at > trafficTime) history.push({ at: last.at + 1, rate: null, p50: null, p99: null })
  if (traffic && traffic.at !== last?.at) history.push(traffic.rate ? traffic : { ...traffic, p50: null, p99: null })
  Object.assign(watched, { cluster, history })
  noteState({ majority: cluster.failuresTolerated >= 0, copy: cluster.copy })
  dispatchEvent(new Event('cluster'))
}

/**
 * Notes whether the page's node reaches a majority, and whether the cluster is a copy. After each change, window gets the event `state`.
 * @param {{majority: boolean, copy: boolean}} state
 */
function noteState({ majority, copy }) {
  if (!login.user || login.user.majority === majority && login.user.copy === copy) return
  Object.assign(login.user, { majority, copy })
  dispatchEvent(new Event('state'))
}

/**
 * Says that the page shows an old state, and why.
 * @param {unknown} error
 */
function outdated(error) {
  const { members = [], at } = watched.cluster ?? {}
  const links = members.flatMap(({ id, self, report }) =>
    !self && report && /^https?:\/\//.test(report.url) ? [h('a', { href: `${report.url}/${location.hash}` }, `Open ${id}`)] : [])
  const isSilent = hasCode(error, 'OFFLINE')
  return h('div.health.critical', {}, h('div', {},
    h('strong', {}, `${members.find((m) => m.self)?.id ?? 'The node'}, which serves this page, ${isSilent ? 'does not answer' : 'does not report its state'}.`),
    !isSilent && h('p', {}, reasonOf(error)),
    h('p', {}, 'Reconnecting… What you see below is its last state', at ? [', of ', time(at)] : [], '.')),
  h('div.buttons', {}, links))
}

/** @param {unknown} error why the last poll has failed; null if it has not */
function showContact(error) {
  render(part('#offline'), error !== null && outdated(error))
  document.body.classList.toggle('stale', error !== null)
}

/** Forgets what was polled, when its user leaves. */
export function forgetCluster() {
  Object.assign(watched, { cluster: null, history: [] })
  showContact(null)
}

/**
 * Returns the banner of the views that lack the whole health. It is empty while the cluster is healthy.
 * @param {AbortSignal} signal
 */
export function healthBanner(signal) {
  const element = h('div.stack', { role: 'status' })
  function update() {
    const health = watched.cluster?.health
    render(element, health && health.level !== 'ok'
      && h(`div.health.brief.${health.level}`, {}, h('p', {}, health.summary), h('a', { href: '#cluster' }, 'Show the cluster')))
  }
  addEventListener('cluster', update, { signal })
  update()
  return element
}

async function poll() {
  const { user } = login
  const seesCluster = may('info')
  try {
    const answer = await (seesCluster ? get('cluster', { agents: '0' }, 3000) : get('me', {}, 3000))
    if (user !== login.user) return
    showContact(null)
    if (seesCluster) record(answer)
    else noteState(answer)
  } catch (error) {
    if (user !== login.user) return
    if (hasCode(error, 'NOPERM')) dispatchEvent(new Event('rightschanged'))
    else showContact(error)
  }
}

export async function watch() {
  for (;;) {
    const pause = new Promise((resolve) => setTimeout(resolve, interval))
    redateTimes()
    if (login.user && !document.hidden) await poll()
    await pause
  }
}
