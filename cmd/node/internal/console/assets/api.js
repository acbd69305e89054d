// @ts-check
// Calls of the API, and how the page asks before an action and reports its outcome.
import { button, empty, form, h, part, render } from './dom.js'

export class Refusal extends Error {
  /**
   * @param {string} code as in an error reply, or OFFLINE
   * @param {string} message
   */
  constructor(code, message) {
    super(message)
    this.code = code
  }
}

/** @typedef {{user: string, anonymous: boolean, may: string[], majority: boolean, copy: boolean}} User */
/** @type {{user: User | null}} */
export const login = { user: null }

/** @param {string} command */
export const hasRight = (command) => login.user?.may.includes(command) ?? false

/**
 * Reports whether a command can work now. Without a majority only INFO does: even the slow log needs a login that a leader confirms.
 * @param {string} command
 */
export const may = (command) => hasRight(command) && (command === 'info' || login.user?.majority === true)

/** @type {(path: string, init: RequestInit) => Promise<any>} */
async function call(path, init) {
  let response, body
  try {
    response = await fetch(`api/v1/${path}`, init)
    body = await response.json()
    if (!response.ok && !body.code) throw new Error('a proxy has answered')
  } catch {
    throw new Refusal('OFFLINE', init.method ? 'The node did not answer, so the outcome is unknown.' : 'The node does not answer.')
  }
  if (response.status === 401 && path !== 'login') dispatchEvent(new Event('loggedout'))
  if (!response.ok) throw new Refusal(body.code, body.error)
  return body
}

/** @type {(path: string, query?: Record<string, string>, timeout?: number) => Promise<any>} */
export const get = (path, query = {}, timeout = 60_000) => call(`${path}?${new URLSearchParams(query)}`, { signal: AbortSignal.timeout(timeout) })

/** @type {(path: string, values?: Record<string, string>) => Promise<any>} */
export const post = (path, values = {}) => call(path, { method: 'POST', body: new URLSearchParams(values) })

/** @param {string} command one that may refuses */
export const whyNot = (command) => hasRight(command) ? empty('Needs a majority', 'It returns when this node reaches a majority of the voters.')
  : empty('Not permitted', `This needs the ACL permission for ${command.replace('|', ' ').toUpperCase()}. An administrator can grant it with ACL SETUSER.`)

/** Warns while a migration has made the old Redis the truth. */
export const copyWarning = () => login.user?.copy === true && h('div.health.warning', {}, h('div', {},
  h('strong', {}, 'This cluster is only a copy of the old Redis.'),
  h('p', {}, 'The application’s sessions are there, so they can be neither found nor revoked here until holdfast migrate switch.')))

/** @param {unknown} error */
export const failure = (error) => h('p.error', { role: 'alert' }, error instanceof Error ? error.message : String(error))

/**
 * Shows in an element what load returns, or why it failed.
 * @param {Element} element
 * @param {() => Promise<import('./dom.js').Child | import('./dom.js').Child[]>} load
 */
export async function fill(element, load) {
  const turn = {}
  turns.set(element, turn)
  const content = await load().catch(failure)
  if (turns.get(element) === turn) render(element, content)
}

/** @type {WeakMap<Element, object>} the latest load of each element: a slow earlier one must not overwrite it */
const turns = new WeakMap()

/**
 * Calls update now, and then at an interval while the page is visible and the previous call has ended.
 * @param {number} interval in milliseconds
 * @param {AbortSignal} signal ends the calls
 * @param {() => Promise<unknown>} update
 */
export function every(interval, signal, update) {
  let busy = false
  const call = () => {
    busy = true
    update().finally(() => { busy = false })
  }
  const timer = setInterval(() => busy || document.hidden || call(), interval)
  signal.addEventListener('abort', () => clearInterval(timer))
  call()
}

/**
 * Opens a modal dialog.
 * @param {string} title
 * @param {...import('./dom.js').Child} children
 */
export function dialog(title, ...children) {
  const element = /** @type {HTMLDialogElement} */ (h('dialog', { 'aria-label': title, onclose: () => element.remove() }, h('h2', {}, title), children))
  document.body.append(element)
  element.showModal()
  return element
}

/**
 * Says what an action will do, and runs it when the user agrees.
 * @param {{title: string, effect: string, verb: string, danger?: boolean, run: () => Promise<string>}} action run returns the outcome
 */
export function ask({ title, effect, verb, danger, run }) {
  const problem = h('div')
  const agree = h(`button.${danger ? 'danger' : 'primary'}`, {}, verb)
  const submit = async () => {
    if (agree.ariaDisabled) return
    agree.ariaDisabled = 'true'
    try {
      const outcome = await run()
      opened.close() // first, or a screen reader would not announce the rest
      part('#toast').replaceChildren(h('p', {}, outcome))
    } catch (error) {
      if (opened.open) render(problem, failure(error))
      else part('#toast').replaceChildren(h('p', {}, `${verb}: ${failure(error).textContent}`))
      agree.ariaDisabled = null
    }
  }
  const opened = dialog(title, h('p', {}, effect), h('p.muted', {}, `The node logs this action as ${login.user?.user}.`), problem,
    form('buttons', submit, button('Cancel', () => opened.close()), agree))
}
