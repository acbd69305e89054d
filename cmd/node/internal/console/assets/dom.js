// @ts-check
// Elements and formats. Data enters the page only as text nodes and attribute values, never as markup.
import { timeText } from './times.js'

/** @typedef {Node | string | number | false | null | undefined} Child */
/** @typedef {Record<string, string | boolean | undefined | ((event: any) => unknown)>} Attributes */

/**
 * Returns an element.
 * @param {string} selector a tag with classes, such as `p.muted`
 * @param {Attributes} [attributes]
 * @param {...(Child | Child[])} children
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.')
  const element = document.createElement(tag)
  if (classes.length) element.className = classes.join(' ')
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') Object.assign(element, { [name]: value })
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : value)
  }
  for (const child of children.flat()) if (child || child === 0) element.append(typeof child === 'object' ? child : inOrder(String(child)))
  return element
}

/**
 * Spells out the characters that change the direction of a text. One in an error that quotes a name would reverse the sentence.
 * @param {string} text
 */
const inOrder = (text) => text.replace(/\p{Bidi_Control}/gu, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, '0')}`)

/**
 * Changes an element's content. If that removes what has the keyboard's focus, the focus stays nearby.
 * @param {Element} element
 * @param {() => void} change
 */
export function keepingFocus(element, change) {
  const hadFocus = element.contains(document.activeElement)
  change()
  if (hadFocus) refocus(element)
}

/**
 * Gives the focus, if nothing has it, to the card, dialog or view around an element.
 * @param {Element | null | undefined} element
 */
function refocus(element) {
  if (document.activeElement && document.activeElement !== document.body) return
  const around = element?.isConnected && element.closest('[tabindex="-1"]') || part('#view')
  if (around instanceof HTMLElement) around.focus({ preventScroll: true })
}

/**
 * Gives an element these children, changing only what differs, so that focus and selection survive a refresh.
 * @param {Element} parent
 * @param {...(Child | Child[])} children
 */
export function render(parent, ...children) {
  const wanted = [...h('div', {}, ...children).childNodes]
  keepingFocus(parent, () => adapt(parent, wanted))
}

/** @type {(parent: Element, wanted: ChildNode[]) => void} */
function adapt(parent, wanted) {
  wanted.forEach((next, i) => {
    const old = parent.childNodes[i]
    if (!old) parent.append(next)
    else if (!isLike(old, next)) old.replaceWith(next)
    else if (old instanceof HTMLElement && next instanceof HTMLElement) {
      for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name)
      for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value)
      old.onclick = next.onclick
      adapt(old, [...next.childNodes])
    } else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue
  })
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove()
}

/**
 * Reports whether a node can be changed into another. A button with another label is another button, which must not inherit the focus.
 * @type {(old: Node, next: Node) => boolean}
 */
const isLike = (old, next) => old.nodeName === next.nodeName && (old.nodeName !== 'BUTTON' || old.textContent === next.textContent)

/** @param {string} selector of an element of index.html */
export const part = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector))

/** @type {(title: string, ...children: Child[]) => HTMLElement} */
export const card = (title, ...children) => h('section.card', { 'aria-label': title, tabindex: '-1' }, h('h2', {}, title), children)

/**
 * Opens a modal dialog.
 * @param {string} title
 * @param {...Child} children
 */
export function dialog(title, ...children) {
  const origin = document.activeElement?.closest('[tabindex="-1"]')
  const onclose = () => {
    element.remove()
    refocus(origin) // the button that has opened it may be gone
  }
  const element = /** @type {HTMLDialogElement} */ (h('dialog', { 'aria-label': title, tabindex: '-1', onclose }, h('h2', {}, title), children))
  document.body.append(element)
  element.showModal()
  return element
}

/** @type {(title: Child | Child[], detail?: Child | Child[]) => HTMLElement} */
export const empty = (title, detail) => h('div.empty', {}, h('strong', {}, title), detail && h('p', {}, detail))

/** @param {string} text a line that says what a card or a table shows */
export const hint = (text) => h('p.meaning', {}, text)

export const loading = () => h('div.empty.loading', {}, 'Loading…')

/** @type {(label: Child | Child[], onclick: () => unknown, kind?: string) => HTMLElement} */
export const button = (label, onclick, kind = 'plain') => h(`button.${kind}`, { type: 'button', onclick }, label)

/** @type {(label: string, name: string, attributes?: Attributes) => HTMLElement} */
export const field = (label, name, attributes) =>
  h('label', {}, label, h('input', { name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes }))

/** @type {(label: string, name: string, options: string[]) => HTMLElement} */
export const choice = (label, name, options) =>
  h('label.short', {}, label, h('select', { name }, options.map((option) => h('option', {}, option))))

/** @type {(kind: string, submit: (values: Record<string, string>) => unknown, ...children: Child[]) => HTMLElement} */
export function form(kind, submit, ...children) {
  /** @param {SubmitEvent} event */
  const onsubmit = (event) => {
    event.preventDefault()
    submit(Object.fromEntries([...new FormData(/** @type {HTMLFormElement} */ (event.target))].map(([name, value]) => [name, String(value)])))
  }
  return h(`form.${kind}`, { method: 'post', onsubmit }, children)
}

/**
 * Returns a table. Where one with many columns lacks the room, the style sheet shows each row as a block of labelled cells.
 * @type {(name: string, columns: string[], rows: Child[][]) => HTMLElement}
 */
export const table = (name, columns, rows) =>
  h('div.scroll', { tabindex: '0', role: 'group', 'aria-label': name }, h(columns.length > 3 ? 'table.many' : 'table', {},
    h('thead', {}, h('tr', {}, columns.map((column) => h('th', { scope: 'col' }, column)))),
    h('tbody', {}, rows.map((row) => h('tr', {}, row.map((cell, i) => h(isShort(cell) ? 'td.short' : 'td', { 'data-label': columns[i] }, cell)))))))

/** @param {Child} cell one that is short, such as a figure with its unit, stays on one line */
const isShort = (cell) => typeof cell === 'string' && cell.length <= 14

/** @param {string} text */
export const code = (text) => h('code', {}, text)

/** @type {(n: number, digits?: number) => string} */
export const number = (n, digits = 0) => n.toLocaleString('en', { maximumFractionDigits: digits })

/** @type {(n: number, noun: string, plural?: string) => string} */
export const count = (n, noun, plural = `${noun}s`) => `${number(n)} ${n === 1 ? noun : plural}`

/** @param {number} n */
export function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(n, 1)) / 10))
  const scaled = n / 1024 ** power
  return `${number(scaled, scaled < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

/** @param {number} ms */
export function duration(ms) {
  /** @type {[number, string][]} */
  const units = [[864e5, 'days'], [36e5, 'h'], [6e4, 'min'], [1e3, 's']]
  const [size, unit] = units.find(([size]) => ms >= 2 * size) ?? [1, 'ms']
  return `${number(ms / size, ms < 1 ? 2 : ms / size < 10 ? 1 : 0)} ${unit}`
}

/**
 * @param {number} at Unix milliseconds
 * @param {'second' | 'minute'} [precision]
 */
export function time(at, precision = 'second') {
  const date = new Date(at)
  if (Number.isNaN(date.getTime())) return h('span', {}, 'in the far future') // a deadline can lie beyond JavaScript's dates
  return h('time', { datetime: date.toISOString(), title: date.toISOString(), 'data-precision': precision }, timeText(date, precision))
}
