// @ts-check
// Calls of the API, and what the user who has logged in may do.
import { empty, h, render } from './dom.js'
import { encode } from './names.js'

/** @typedef {import('./names.js').Values} Values */
/** @typedef {import('./dom.js').Child} Child */

/** A call that has not succeeded. */
export class Failure extends Error {
  /**
   * @param {string} code as in an error reply; OFFLINE if no answer came, and HTTP for a refusal that is not the API's
   * @param {string} message
   */
  constructor(code, message) {
    super(message)
    this.code = code
  }
}

/** @type {(error: unknown, ...codes: string[]) => boolean} */
export const hasCode = (error, ...codes) => error instanceof Failure && codes.includes(error.code)

/**
 * Reports whether an error proves that its request has had no effect.
 * @param {unknown} error
 */
export const isRefusal = (error) => error instanceof Failure && !hasCode(error, 'OFFLINE', 'UNCERTAIN')

/**
 * Returns an error as a sentence.
 * @param {unknown} error
 */
export const reasonOf = (error) => (error instanceof Error ? error.message : String(error)).replace(/(?<![.!?])$/, '.')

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

/**
 * @typedef {object} Options
 * @property {number} [timeout] for how many milliseconds the node may stay silent
 * @property {boolean} [once] whether the node must not run the request again if the browser repeats it
 * @property {(response: Response, heard: () => void) => Promise<any>} [read] reads a response that is no JSON, and calls heard
 *   whenever a part arrives
 */

/**
 * Returns what a response with an error status says.
 * @param {Response} response
 */
async function failureOf(response) {
  const { status, headers } = response
  const type = headers.get('Content-Type') ?? ''
  const body = type.startsWith('application/json') ? await response.json() : {}
  if (typeof body.code === 'string' && typeof body.error === 'string') return new Failure(body.code, body.error)
  // A proxy may have passed the request on before it gave up.
  if (status >= 500 || status === 408) return new Failure('OFFLINE', `The node does not answer: a proxy reports the status ${status}.`)
  const text = type.startsWith('text/plain') ? (await response.text()).trim().slice(0, 300) : ''
  return new Failure('HTTP', text || `A proxy reports the status ${status}.`)
}

/** @type {(method: string, route: string, values: Values, options: Options) => Promise<any>} */
async function call(method, route, values, { timeout = 60_000, once, read }) {
  const { user } = login
  const patience = new AbortController()
  const wait = () => setTimeout(() => patience.abort(), timeout)
  let timer = wait()
  const heard = () => {
    clearTimeout(timer)
    timer = wait()
  }
  const headers = new Headers(once ? { 'Holdfast-Action': crypto.getRandomValues(new Uint32Array(4)).join('-') } : {})
  if (method === 'POST') headers.set('Content-Type', 'application/x-www-form-urlencoded')
  const [url, body] = method === 'POST' ? [route, encode(values)] : [`${route}?${encode(values)}`, null]
  let refusal
  try {
    const response = await fetch(`api/v1/${url}`, { method, headers, body, signal: patience.signal })
    if (response.ok) return await (read ? read(response, heard) : response.json())
    refusal = await failureOf(response)
  } catch {
    throw new Failure('OFFLINE', patience.signal.aborted ? `The node does not answer within ${timeout / 1000} s.` : 'The node does not answer.')
  } finally {
    clearTimeout(timer)
  }
  if (hasCode(refusal, 'NOAUTH', 'WRONGPASS') && user && user === login.user) dispatchEvent(new Event('loggedout'))
  throw refusal
}

/** @type {(route: string, query?: Values, timeout?: number) => Promise<any>} */
export const get = (route, query = {}, timeout) => call('GET', route, query, { timeout })

/**
 * Sends a POST. Whatever changes something goes through act in actions.js, which reports its outcome.
 * @type {(route: string, values?: Values, options?: Options) => Promise<any>}
 */
export const post = (route, values = {}, options = {}) => call('POST', route, values, options)

/** @param {string} command one that may refuses */
export const whyNot = (command) => hasRight(command) ? empty('Needs a majority', 'It returns when this node reaches a majority of the voters.')
  : empty('Not permitted', `This needs the ACL permission for ${command.replace('|', ' ').toUpperCase()}. An administrator can grant it with ACL SETUSER.`)

/** Warns while a migration has made the old Redis the truth. */
export const copyWarning = () => login.user?.copy === true && h('div.health.warning', {}, h('div', {},
  h('strong', {}, 'This cluster is only a copy of the old Redis.'),
  h('p', {}, 'The application’s sessions are there, so they can be neither found nor revoked here until holdfast migrate switch.')))

/** @param {unknown} error */
export const failure = (error) => h('p.error', { role: 'alert' }, reasonOf(error))

/**
 * Shows in an element what load returns, or why it failed. What the element has stays meanwhile.
 * @param {Element} element
 * @param {() => Promise<Child | Child[]>} load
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
 * Is like fill for the answer to a new question. It shows that it waits, in place of the answer to the previous one.
 * @type {typeof fill}
 */
export function lookUp(element, load) {
  render(element, waiting())
  return fill(element, load)
}

export const waiting = () => h('div.empty.loading', { role: 'status' }, 'Waiting for the node…')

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
