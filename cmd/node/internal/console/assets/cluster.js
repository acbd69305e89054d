// @ts-check
import { ask } from './actions.js'
import { agentsCard } from './agents.js'
import { hasRight, may, whyNot } from './api.js'
import { backupFacts, download } from './backup.js'
import { chart } from './chart.js'
import { button, bytes, card, code, count, duration, empty, h, hint, loading, number, render, time } from './dom.js'
import { perSecond, trafficHistory } from './history.js'
import { loadCard, memoryCard } from './load.js'
import { historyTime, watched } from './watch.js'

/** @typedef {import('./watch.js').Member} Member */
/** @typedef {import('./watch.js').Change} Change */

/** @param {AbortSignal} signal */
export function clusterView(signal) {
  if (!may('info')) return [card('Health', whyNot('info'))]
  const health = h('div', { role: 'status' }, loading())
  const [nodes, timeline, backup] = [h('div.nodes'), h('div'), h('div')]
  const notices = h('div.stack')
  const throughput = chart({ series: [{ name: 'commands per second', colour: 0, shape: 'area' }], format: perSecond, signal, height: 160 })
  const latency = chart({
    series: [{ name: 'median', colour: 0, shape: 'area' }, { name: '99th percentile', colour: 1 }], format: duration, signal, height: 160,
  })
  const day = trafficHistory(signal)

  function update() {
    const { cluster, history } = watched
    if (!cluster) return
    render(health, verdict(cluster))
    const hints = cluster.hints?.map((text) => card('Hint', h('p', {}, text)))
    render(notices, hints, cluster.migration && migrationCard(cluster.migration, cluster.at))
    render(nodes, cluster.members.map((m) => node(m, cluster.at)))
    const lost = cluster.failuresTolerated < 0 && h('li.failed', {},
      h('div', {}, h('strong', {}, 'The majority is lost'), h('p', {}, 'No leader can be elected')), h('div.when', {}, 'now'))
    render(timeline, lost || cluster.events.length
      ? h('ol.timeline', { tabindex: '0', 'aria-label': 'Events, newest first' }, lost, cluster.events.toReversed().map(change))
      : empty('No running node knows of an event'))
    render(backup, backupFacts(cluster.backups), offer('sync', 'Download a backup', download))
    const from = Math.max(cluster.at - historyTime, Math.min(history[0]?.at ?? Infinity, cluster.at - 30_000))
    const marks = cluster.events.filter((e) => e.kind === 'election' && e.cause !== 'start')
      .map((e) => ({ at: e.at, label: `${e.node} leads · ${duration(e.waited)}` }))
    throughput.show({ rows: history.map((t) => [t.at, t.rate]), from, to: cluster.at, marks })
    latency.show({ rows: history.map((t) => [t.at, t.p50, t.p99]), from, to: cluster.at, marks })
  }
  addEventListener('cluster', update, { signal })
  update()
  return [health, notices, nodes,
    h('div.columns', {}, card('Throughput', throughput.element, day.throughput), card('Latency', latency.element, day.latency)),
    h('div.columns', {}, card('Timeline', hint('The latest elections, changes of members and slow spells that the running nodes remember.'), timeline), loadCard(signal)),
    h('div.columns', {}, memoryCard(signal), card('Backup', backup)),
    agentsCard(signal)]
}

/**
 * Shows the health with all findings. A finding takes the place of the summary that says how many voters can fail, so that gets a line of
 * its own. The summary says it already if none can.
 * @param {import('./watch.js').Cluster} cluster
 */
function verdict({ health, members, failuresTolerated }) {
  const leader = members.find((m) => m.leader)
  const voters = members.filter((m) => m.voter).length
  const tolerance = failuresTolerated > 0 ? `any ${failuresTolerated} of the ${voters} voters can fail` : voters === 1 && 'the cluster survives no failure'
  const others = health.findings.slice(1).map((f) => h('li', {}, h('b', {}, f.summary), ` ${f.remedy}`))
  return h(`div.health.${health.level}`, {}, h('div', {},
    h('strong', {}, health.summary), health.remedy && h('p', {}, health.remedy),
    others.length > 0 && h('ul', { 'aria-label': 'Further findings' }, others),
    health.findings.length > 0 && leader && tolerance && h('p.tolerance', {}, `${leader.id} leads, and ${tolerance}.`)))
}

/**
 * Returns the button of an action for a user with the right to its command, or says why it cannot work now.
 * @type {(command: string, label: string, action: () => unknown) => HTMLElement | false}
 */
const offer = (command, label, action) =>
  hasRight(command) && (may(command) ? button(label, action) : h('p.muted', {}, `“${label}” needs a majority.`))

/** @type {Record<string, string[]>} What the card of a member that does not answer says, by its state. */
const absences = {
  down: ['No connection', 'It catches up by itself when it returns.'],
  silent: ['No answer', 'Its connection is open, so its process or its machine may hang.'],
  unreachable: ['Broken link', 'It answers other nodes, but not the one that serves this page.'],
  forked: ['Another history', 'It runs from an old copy of its data directory.'],
}

/** @type {(m: Member, now: number) => HTMLElement} */
function node(m, now) {
  const r = m.report
  const role = m.leader ? 'leader' : m.voter ? 'follower' : 'non-voter'
  const badge = m.state === 'up' ? role : m.state
  const look = !m.up ? 'down' : m.state === 'up' ? role : 'impaired'
  const [absence, meaning] = m.up ? ['No details yet', 'A node of an earlier release sends none.'] : absences[m.state] ?? ['No answer']
  const facts = m.up && r && [
    ['Lag', count(m.lag, 'entry', 'entries')],
    ['Memory', bytes(r.memory) + (r.memoryLimit ? ` of ${bytes(r.memoryLimit)}` : '')],
    ['Disk', r.diskError || (r.diskSize ? `${bytes(r.diskFree)} free` : 'unknown')],
    ['Clock', m.skew === null ? 'unknown' : `${m.skew < 0 ? '−' : '+'}${number(Math.abs(m.skew))} ms`],
    ['Certificate', !r.certificate ? 'none' : r.certificate > now ? `${duration(r.certificate - now)} left` : 'expired'],
    ['Version', r.version],
  ]
  return h(`section.card.node.${look}`, { 'aria-label': `Node ${m.id}`, tabindex: '-1' },
    h('div.title', {}, h('h2', {}, m.id), h('span.badge', {}, badge), h('span.address', {}, m.address)),
    facts ? h('dl', {}, facts.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value)))) : empty(absence, meaning),
    h('div.foot', {}, h('span.muted', {}, m.self && 'Serves this page'),
      badge === 'follower' && offer('cluster|failover', 'Make leader', () => lead(m.id)),
      !m.up && m.state !== 'unreachable' && offer('cluster|forget', 'Remove', () => forget(m.id))))
}

/**
 * Shows a migration from Redis until a day after its end.
 * @type {(m: import('./watch.js').Migration, now: number) => HTMLElement | false}
 */
function migrationCard(m, now) {
  const keys = count(m.keys, 'key')
  /** @type {Record<string, string[]>} */
  const words = {
    copying: [`Copying: ${keys} so far.`, 'The source is authoritative. If the count stalls, run holdfast migrate start again.'],
    copied: [`Ready to switch: ${keys} copied.`, 'The source is authoritative until holdfast migrate switch.'],
    holding: ['Switching.', 'Agents hold commands while the last keys are copied.'],
    switched: ['Switched.', 'This cluster is authoritative. The agents need --migrate-from only for a rollback.'],
    returning: ['Rolling back.', 'This cluster is authoritative while its keys are copied to the source.'],
    'holding-back': ['Rolling back.', 'Commands are held while the last keys are copied.'],
    returned: ['Rolled back.', 'The source is authoritative. Run holdfast migrate start to try again, or holdfast migrate abort to delete this copy.'],
    aborted: ['Aborted.', 'The copy was deleted, and the source is authoritative.'],
  }
  const [state, meaning] = words[m.phase] ?? [m.phase]
  const over = ['switched', 'aborted'].includes(m.phase) && now - m.at > 24 * 3600_000
  return !over && card('Migration from Redis', h('p', {}, h('strong', {}, state), ' ', meaning), h('p.muted', {}, code(m.source), ' · ', time(m.at)))
}

/** @param {Change} e */
function change(e) {
  if (e.kind === 'slow' || e.kind === 'slow_ended') return slowness(e)
  const before = e.previous || 'The leader'
  /** @type {Record<string, string>} */
  const words = {
    election: 'became leader', admit: 'joined', promote: 'became a voter', demote: 'became a non-voter', remove: 'was removed',
    crash: `${before} crashed`, silence: `${before} stopped responding`, transfer: `${before} handed over`, start: 'The cluster started',
    timeout: 'An election timeout expired',
  }
  const cause = [words[e.cause] ?? e.cause, e.detail].filter(Boolean).join(': ')
  const failed = ['crash', 'silence', 'timeout'].includes(e.cause)
  return h(failed ? 'li.failed' : 'li', {},
    h('div', {}, h('strong', {}, `${e.node} ${words[e.kind] ?? e.kind}`), h('p', {}, cause, e.term > 0 && ` · term ${e.term}`)),
    h('div.when', {}, time(e.at), e.waited > 0 && h('p', {}, 'writes waited ', h('b', {}, duration(e.waited)))))
}

/** @param {Change} e */
function slowness(e) {
  const began = e.kind === 'slow'
  return h(began ? 'li.failed' : 'li', {},
    h('div', {}, h('strong', {}, `The ${e.cause} of ${e.node} ${began ? 'became slow' : 'is fast again'}`), began && h('p', {}, e.detail)),
    h('div.when', {}, time(e.at), e.waited > 0 && h('p', {}, 'slow for ', h('b', {}, duration(e.waited)))))
}

/** @param {string} id */
const lead = (id) => ask({
  title: `Make ${id} the leader?`, verb: 'Transfer leadership',
  effect: [`The leader hands over to ${id}. Commands wait for a moment, and no write is lost.`],
}, {
  name: [`Make ${id} the leader`], route: 'cluster/leader', values: { id }, options: { timeout: 40_000 }, // the node tries for 30 s
  done: () => ({ text: `${id} leads.` }), lost: 'See which node leads, in the view Cluster or with holdfast status.',
})

/** @param {string} id */
const forget = (id) => ask({
  title: `Remove ${id} from the cluster?`, verb: 'Remove the node', danger: true,
  effect: [`${id} stops counting towards the majority, and is refused if it returns with its data directory. Do this only if it is permanently lost.`],
}, {
  name: [`Remove ${id}`], route: 'cluster/forget', values: { id },
  done: () => ({ text: `${id} was removed.` }), lost: `See whether ${id} is still a member, in the view Cluster or with holdfast status.`,
})
