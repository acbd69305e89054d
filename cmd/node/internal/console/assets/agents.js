// @ts-check
// The agents of all nodes. A fleet has thousands, so the node sorts and searches them, and sends only the first few.
import { every, fill, get } from './api.js'
import { card, code, count, empty, field, h, hint, loading, number, table, time } from './dom.js'

/**
 * @typedef {{host: string, name?: string, port?: number, node: string, users: string[], connections: number, distance: number,
 *   release?: string, otherRelease: boolean, state?: string, refused?: number, heard?: number}} Agent
 * @typedef {{agents: Agent[], matching: number, total: number, counts: Record<string, number>, nodes: Record<string, number>}} Fleet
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
    return fleet.total ? [summary(fleet), ...list(fleet)]
      : empty('No agent is connected', 'Run holdfast agent beside an application to hide failovers from it.')
  })
  every(2000, signal, update)
  return card('Agents', search, content)
}

/** @param {Fleet} fleet */
function summary({ total, counts, nodes }) {
  const places = Object.entries(nodes).filter(([, agents]) => agents).map(([id, agents]) => `${number(agents)} at ${id}`)
  const troubles = Object.entries({ full: 'full', silent: 'silent', otherRelease: 'of another release', gone: 'gone' })
    .filter(([state]) => counts[state]).map(([state, words]) => badge(state, `${number(counts[state])} ${words}`))
  return h('div.title', {}, h('p', {}, h('strong', {}, count(total, 'agent')), `: ${places.join(', ')}`), troubles)
}

/** @type {(state: string, text: string) => HTMLElement} */
const badge = (state, text) => h({ full: 'span.badge.critical', silent: 'span.badge.critical', otherRelease: 'span.badge.warning' }[state] ?? 'span.badge', {}, text)

/** @param {Fleet} fleet */
function list({ agents, matching }) {
  if (!matching) return [empty('No host matches')]
  const rows = agents.map((a) => [
    h('span', {}, code(a.name || a.host), h('span.muted', {}, ' ', address(a))),
    stateOf(a),
    a.otherRelease ? badge('otherRelease', a.release || '0.5.0 or earlier') : a.release || 'unknown',
    a.node,
    a.distance && !a.heard ? `${number(a.distance, 2)} ms` : 'unknown',
    a.users.slice(0, 3).join(', ') + (a.users.length > 3 ? ` and ${a.users.length - 3} more` : ''),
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
function stateOf({ state, refused = 0, heard }) {
  if (state === 'full') return h('span', {}, badge(state, state), ` refused ${count(refused, 'client')}`)
  if (state && heard) return h('span', {}, badge(state, state), ' since ', time(heard))
  return state ?? 'unknown'
}
