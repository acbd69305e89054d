// @ts-check
import { copyWarning, failure, get, lookUp, may, post, whyNot } from './api.js'
import { button, bytes, card, code, count, dialog, duration, empty, field, form, h, hint, render, table, time } from './dom.js'
import { nameIn, shown, textOf, typed } from './names.js'

/**
 * @typedef {{name: string, masked: boolean, ref: string, type: string, bytes: number | null, ttl: number | null}} Key
 * @typedef {{name: string, kind: string, text?: string, children?: Tree[]}} Tree
 * @typedef {{at: number, micros: number, command: string, args?: string[], client: string, name: string}} SlowEntry
 */

const pageKeys = 50

/** The cursor at which a search begins. The node takes it for 0, which is also the cursor of a search that is complete. */
const start = ''

/** @param {Key} key */
const facts = (key) => [key.type || 'no access', key.bytes === null ? '–' : bytes(key.bytes),
  key.ttl === -1 ? 'no expiry' : key.ttl === null || key.ttl < 0 ? '–' : duration(key.ttl)]

/** @param {Key} key */
const nameOf = (key) => key.masked ? key.name : textOf(nameIn(key, 'name'))

/** @type {(keys: Key[], db: string) => HTMLElement} */
const listed = (keys, db) => table('Matching keys', ['Key', 'Type', 'Size', 'Time left'], keys.map((key) =>
  [key.type && key.ref ? button(nameOf(key), () => open(key, db), 'link') : code(nameOf(key)), ...facts(key)]))

/** @type {(query: Record<string, string>, confined: boolean) => HTMLElement} */
const noMatch = ({ pattern, db }, confined) => empty(
  [confined ? 'No key that you may list matches ' : 'No key matches ', shown(typed(pattern || '*')), ` in database ${db || 0}`],
  'In a pattern, * stands for any text and ? for one byte.')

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
    let confined = false
    const finish = () => {
      latest = {}
      render(progress, h('span.muted', {}, count(keys.length, 'key'), cursor !== '0' && ' so far', confined && '. Your ACL user may list only its own keys.'),
        cursor !== '0' && button('Find more', () => search(query, keys, cursor)))
    }
    render(results, keys.length > 0 && listed(keys, query.db))
    render(progress, h('span.muted', {}, 'Waiting for the node…'), button('Stop', finish))
    try {
      do {
        const page = await get('keys', { ...query, cursor })
        if (mine !== latest || signal.aborted) return
        keys = [...keys, ...page.keys]
        cursor = page.cursor
        confined = page.confined
        render(results, keys.length > 0 ? listed(keys, query.db) : cursor === '0' && noMatch(query, confined))
      } while (cursor !== '0' && keys.length < wanted)
      finish()
    } catch (error) {
      if (mine !== latest) return
      render(progress, failure(error), button('Try again', () => search(query, keys, cursor)))
      if (keys.length) progress.scrollIntoView({ block: 'nearest' })
    }
  }
  search({ pattern: '*', db: '0' }, [], start)
  const warning = copyWarning()
  return [...warning ? [warning] : [], card('Search', form('row', (query) => search(query, [], start), field('Pattern', 'pattern', { placeholder: 'user:*', type: 'search' }),
    field('Database', 'db', { type: 'number', min: '0', max: '255', value: '0' }), h('button.primary', {}, 'Search')), results, progress)]
}

/** @type {(key: Key, db: string) => void} */
function open({ ref }, db) {
  const body = h('div', { 'aria-live': 'polite' })
  /** @type {(answer: Promise<any>) => Promise<void>} */
  const show = (answer) => lookUp(body, async () => {
    /** @type {{key: Key, value?: Tree, partial?: boolean}} */
    const { key, value, partial } = await answer
    return [h('p', {}, code(nameOf(key))), h('p.muted', {}, facts(key).join(' · ')),
      value ? h('div.value', { tabindex: '0', role: 'group', 'aria-label': 'Value' }, tree(value, 0))
        : h('div.empty', {}, h('strong', {}, 'This may be a session'), h('p', {}, 'Its key may be enough to act as its user. Revealing it is logged.'),
          button('Reveal key and value', () => show(post('keys/reveal', { ref, db })))),
      partial && h('p.muted', {}, 'Only the beginning is shown.')]
  })
  const opened = dialog('Key', body, h('div.buttons', {}, button('Close', () => opened.close())))
  opened.classList.add('wide')
  show(post('keys/value', { ref, db }))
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
  const list = h('div')
  /** @param {Promise<{entries: SlowEntry[], off: boolean, more: boolean}>} answer */
  const show = (answer) => lookUp(list, async () => {
    const { entries, off, more } = await answer
    const offText = 'The slow log is turned off: see slowlog-log-slower-than and slowlog-max-len.'
    if (!entries.length && off) return empty('Slow commands are not recorded', offText)
    if (!entries.length) {
      return empty('No slow command is recorded',
        'The log has the commands that took longer than slowlog-log-slower-than, since this node started or the log was reset.')
    }
    return [table('Slow commands, newest first', ['Time', 'Took', 'Command', 'Client', 'Name'], entries.map((e) =>
      [time(e.at), duration(e.micros / 1000), h('span', {}, [e.command, ...e.args ?? ['••••']].flatMap((word) => [code(word), ' '])), code(e.client), code(e.name)])),
    more && hint(`Only the latest ${entries.length} are shown.`), off && hint(offText)]
  })
  show(get('slowlog'))
  return [card('Slow commands', h('div.foot', {}, h('p.muted', {}, 'Of this node’s clients. Arguments may contain sessions.'),
    h('div.buttons', {}, button('Reveal arguments', () => show(post('slowlog/reveal'))), button('Refresh', () => show(get('slowlog'))))), list)]
}
