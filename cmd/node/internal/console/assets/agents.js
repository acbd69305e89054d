// @ts-check
// The agents of all nodes. A fleet has thousands, so the node sorts and searches them, and sends only the first few.
import { every, fill, get } from './api.js'
import { card, code, count, empty, field, h, hint, loading, number, table, time } from './dom.js'

/**
 * @typedef {{host: string, name?: string, port?: number, node: string, users: string[], connections: number, distance: number,
 *   release?: string, otherRelease: boolean, state?: string, reason?: string, refused?: number, heard?: number}} Agent
 * @typedef {{agents: Agent[], matching: number, total: number, counts: Record<string, number>, nodes: Record<string, number>,
 *   unanswered: string[]}} Fleet
 */

const searchableFrom = 10 // agents

/** @param {AbortSignal} signal */
export function agentsCard(signal) {
  let host = ''
  const content = h('div', {}, loading())
  const search = h('div.search')
  const searchField = field('Host name or address', 'host', { type: 'search', oninput(event) {
    host = event.target.value
    update()
  } })
  const update = () => fill(content, async () => {
    /** @type {Fleet} */
    const fleet = await get('agents', { host })
    if (fleet.total >= searchableFrom && !search.firstChild) search.append(searchField)
    const unknown = fleet.unanswered.length > 0 && hint(`The agents at ${fleet.unanswered.join(', ')} are unknown, for lack of an answer.`)
    if (fleet.total) return [summary(fleet), ...list(fleet), unknown]
    return unknown ? [empty('No agent is connected to the nodes that answer'), unknown]
      : empty('No agent is connected', 'Run holdfast agent beside an application to hide failovers from it.')
  })
  every(2000, signal, update)
  return card('Agents', search, content)
}

/** @param {Fleet} fleet */
function summary({ total, counts, nodes }) {
  const places = Object.entries(nodes).filter(([, agents]) => agents).map(([id, agents]) => `${number(agents)} serving at ${id}`)
  const troubles = Object.entries({ 'not-ready': 'not ready', full: 'full', silent: 'silent', unknown: 'unknown', otherRelease: 'of another release', gone: 'gone' })
    .filter(([state]) => counts[state]).map(([state, words]) => badge(state, `${number(counts[state])} ${words}`))
  return h('div.title', {}, h('p', {}, h('strong', {}, count(total, 'agent')), `: ${places.join(', ') || 'none serves'}`), troubles)
}

/** @type {Record<string, string>} */
const severities = { 'not-ready': '.critical', full: '.critical', silent: '.critical', otherRelease: '.warning' }

/** @type {(state: string, text: string) => HTMLElement} */
const badge = (state, text) => h(`span.badge${severities[state] ?? ''}`, {}, text)

/** @param {Fleet} fleet */
function list({ agents, matching }) {
  if (!matching) return [empty('No host matches')]
  const rows = agents.map((a) => [
    h('span', {}, code(a.name || a.host), h('span.muted', {}, ' ', address(a))),
    stateOf(a),
    a.otherRelease ? badge('otherRelease', a.release || '0.5.0 or earlier') : a.release || 'unknown',
    a.node,
    a.distance && !a.heard ? `${number(a.distance, 2)} ms` : 'unknown',
    (a.users.slice(0, 3).join(', ') || 'not logged in') + (a.users.length > 3 ? ` and ${a.users.length - 3} more` : ''),
    number(a.connections)])
  return [table('Agents by host', ['Host', 'State', 'Release', 'Node', 'Round trip', 'Users', 'Connections'], rows),
    matching > rows.length && hint(`The first ${rows.length} of ${number(matching)}. Those that need attention come first.`)]
}

/**
 * Returns what the host's name leaves open: the agent's IP address and port.
 * @param {Agent} a
 */
function address({ name, host, port }) {
  if (!port) return name && host
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** @param {Agent} a */
function stateOf({ state = 'unknown', reason, refused = 0, heard }) {
  if (reason) return h('span', {}, badge(state, state.replace('-', ' ')), ` ${reason}`)
  if (state === 'full') return h('span', {}, badge(state, state), ` refused ${count(refused, 'client')}`)
  if (heard) return h('span', {}, badge(state, state), ' since ', time(heard))
  return state
}
