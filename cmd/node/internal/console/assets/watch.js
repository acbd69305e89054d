// @ts-check
// Polls the cluster whichever view is open, so that the charts have a history and the loss of the page's node is noticed.
import { Refusal, get, login, may } from './api.js'
import { h, part, render } from './dom.js'

/**
 * @typedef {{url: string, version: string, memory: number, memoryLimit: number, diskFree: number, diskSize: number, diskError: string,
 *   certificate: number, backup: {at: number, bytes: number, user: string} | null,
 *   scheduled: {at: number, bytes: number, name: string, error: string, archive?: Archive | null} | null}} Report
 * @typedef {{since: number, until: number, lag: number, error: string}} Archive
 * @typedef {{id: string, address: string, self: boolean, up: boolean, leader: boolean, voter: boolean, state: string, lag: number,
 *   skew: number | null, report: Report | null}} Member
 * @typedef {{at: number, kind: string, node: string, term: number, previous: string, cause: string, detail: string, waited: number}} Change
 * @typedef {{at: number, rate: number | null, p50: number | null, p99: number | null}} Traffic
 * @typedef {{phase: string, source: string, keys: number, at: number}} Migration
 * @typedef {{level: string, summary: string, remedy: string}} Finding
 * @typedef {{at: number, health: Finding & {findings: Finding[]}, members: Member[], events: Change[], hints?: string[],
 *   failuresTolerated: number, traffic: Traffic | null, migration: Migration | null, copy: boolean}} Cluster
 */

const interval = 500
export const historyTime = 5 * 60_000

/** @type {{cluster: Cluster | null, history: Traffic[]}} After each change, window gets the event `cluster`. */
export const watched = { cluster: null, history: [] }

/** @param {Cluster} cluster */
function record(cluster) {
  const { traffic } = cluster
  const history = watched.history.filter(({ at }) => at > cluster.at - historyTime)
  const last = history.at(-1)
  if (traffic && traffic.at !== last?.at) {
    if (last && traffic.at - last.at > 5000) history.push({ at: last.at + 1, rate: null, p50: null, p99: null })
    history.push(traffic.rate ? traffic : { ...traffic, p50: null, p99: null })
  }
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

function offline() {
  const members = watched.cluster?.members ?? []
  const links = members.flatMap(({ id, self, report }) =>
    !self && report && /^https?:\/\//.test(report.url) ? [h('a', { href: `${report.url}/${location.hash}` }, `Open ${id}`)] : [])
  return h('div.health.critical', {}, h('div', {},
    h('strong', {}, `${members.find((m) => m.self)?.id ?? 'The node'}, which serves this page, does not answer.`),
    h('p', {}, 'Reconnecting… What you see below is its last state.')), h('div.buttons', {}, links))
}

export async function watch() {
  for (;;) {
    const pause = new Promise((resolve) => setTimeout(resolve, interval))
    if (login.user && !document.hidden) {
      let lost = false
      try {
        if (may('info')) record(await get('cluster', { agents: '0' }, 3000))
        else noteState(await get('me', {}, 3000))
      } catch (error) {
        lost = error instanceof Refusal && error.code === 'OFFLINE'
        if (error instanceof Refusal && error.code === 'NOPERM') dispatchEvent(new Event('rightschanged'))
      }
      render(part('#offline'), lost && offline())
      document.body.classList.toggle('stale', lost)
    }
    await pause
  }
}
