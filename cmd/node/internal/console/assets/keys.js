// @ts-check
import { copyWarning, dialog, failure, fill, get, may, post, whyNot } from './api.js'
import { button, bytes, card, code, count, duration, empty, field, form, h, loading, render, table, time } from './dom.js'

/**
 * @typedef {{name: string, masked: boolean, ref: string, type: string, bytes: number | null, ttl: number | null}} Key
 * @typedef {{name: string, kind: string, text?: string, children?: Tree[]}} Tree
 * @typedef {{at: number, micros: number, command: string, args?: string[], client: string, name: string}} SlowEntry
 */

const pageKeys = 50

/** @param {Key} key */
const facts = (key) => [key.type || 'no access', key.bytes === null ? '–' : bytes(key.bytes),
  key.ttl === null ? '–' : key.ttl < 0 ? 'no expiry' : duration(key.ttl)]

/** @param {Key} key */
const nameOf = (key) => key.name.trim() ? key.name : JSON.stringify(key.name)

/** @param {AbortSignal} signal */
export function keysView(signal) {
  if (!may('scan')) return [card('Search', whyNot('scan'))]
  const [results, progress] = [h('div'), h('div.foot', { role: 'status' })]
  let latest = {}

  /**
   * Adds a page of keys. One request covers only some thousand keys, so a rare pattern takes many.
   * @type {(query: Record<string, string>, keys: Key[], cursor: string) => Promise<void>}
   */
  async function search(query, keys, cursor) {
    const mine = latest = {}
    const wanted = keys.length + pageKeys
    let stopped = false
    render(progress, h('span.muted', {}, 'Searching…'), button('Stop', () => { stopped = true }))
    try {
      do {
        const page = await get('keys', { ...query, cursor })
        if (mine !== latest || signal.aborted) return
        keys = [...keys, ...page.keys]
        cursor = page.cursor
        render(results, keys.length > 0 ? table('Matching keys', ['Key', 'Type', 'Size', 'Time left'], keys.map((key) =>
          [key.type && key.ref ? button(nameOf(key), () => open(key, query.db), 'link') : code(nameOf(key)), ...facts(key)]))
          : cursor === '0' && empty('No key matches', 'In a pattern, * stands for any text and ? for one character.'))
      } while (cursor !== '0' && keys.length < wanted && !stopped)
      render(progress, h('span.muted', {}, count(keys.length, 'key'), cursor !== '0' && ' so far'),
        cursor !== '0' && button('Find more', () => search(query, keys, cursor)))
    } catch (error) {
      if (mine === latest) render(progress, failure(error))
    }
  }
  search({ pattern: '*', db: '0' }, [], '0')
  const warning = copyWarning()
  return [...warning ? [warning] : [], card('Search', form('row', (query) => search(query, [], '0'), field('Pattern', 'pattern', { placeholder: 'user:*', type: 'search' }),
    field('Database', 'db', { type: 'number', min: '0', max: '255', value: '0' }), h('button.primary', {}, 'Search')), results, progress)]
}

/** @type {(key: Key, db: string) => void} */
function open({ ref }, db) {
  const body = h('div', { 'aria-live': 'polite' }, loading())
  /** @type {(path: string) => Promise<void>} */
  const show = (path) => fill(body, async () => {
    /** @type {{key: Key, value?: Tree, partial?: boolean}} */
    const { key, value, partial } = await post(path, { ref, db })
    return [h('p', {}, code(nameOf(key))), h('p.muted', {}, facts(key).join(' · ')),
      value ? h('div.value', { tabindex: '0', role: 'group', 'aria-label': 'Value' }, tree(value, 0))
        : h('div.empty', {}, h('strong', {}, 'This may be a session'), h('p', {}, 'Its key may be enough to act as its user. Revealing it is logged.'),
          button('Reveal key and value', () => show('keys/reveal'))),
      partial && h('p.muted', {}, 'Only the beginning is shown.')]
  })
  const opened = dialog('Key', body, h('div.buttons', {}, button('Close', () => opened.close())))
  opened.classList.add('wide')
  show('keys/value')
}

/** @type {(t: Tree, depth: number) => HTMLElement} */
function tree({ name, kind, text = '', children = [] }, depth) {
  const label = depth > 0 && h('span.name', {}, `${name}: `)
  const leaf = ['text', 'binary', 'string', 'literal'].includes(kind)
  if (leaf && (depth === 0 || text.length < 200)) return h(`div.${kind}`, {}, label, text)
  return h('details', { open: depth === 0 },
    h('summary', {}, label, h('span.muted', {}, leaf ? kind : `${kind}, ${count(children.length, 'item')}`)),
    leaf ? h(`div.${kind}`, {}, text) : children.map((child) => tree(child, depth + 1)))
}

export function slowLogView() {
  if (!may('slowlog|get')) return [card('Slow commands', whyNot('slowlog|get'))]
  const list = h('div', {}, loading())
  /** @param {Promise<{entries: SlowEntry[]}>} answer */
  const show = (answer) => fill(list, async () => {
    const { entries } = await answer
    return entries.length ? table('Slow commands, newest first', ['Time', 'Took', 'Command', 'Client', 'Name'], entries.map((e) =>
      [time(e.at), duration(e.micros / 1000), code([e.command, ...e.args ?? ['••••']].join(' ')), code(e.client), e.name]))
      : empty('No slow command', 'Commands appear here when they take longer than slowlog-log-slower-than.')
  })
  show(get('slowlog'))
  return [card('Slow commands', h('div.foot', {}, h('p.muted', {}, 'Of this node’s clients. Arguments may contain sessions.'),
    h('div.buttons', {}, button('Reveal arguments', () => show(post('slowlog/reveal'))), button('Refresh', () => show(get('slowlog'))))), list)]
}
