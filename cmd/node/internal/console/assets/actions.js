// @ts-check
// The one way to run an action: the page asks, shows that it waits, and reports the outcome until the user has seen it.
import { isRefusal, login, post, reasonOf } from './api.js'
import { button, dialog, form, h, keepingFocus, part } from './dom.js'
import { encode } from './names.js'

/** @typedef {import('./dom.js').Child} Child */

/**
 * @typedef {object} Result what the node's answer means
 * @property {Child | Child[]} text
 * @property {string[]} [doubts] why the action may not have achieved its purpose
 * @property {boolean} [idle] whether there was nothing to do
 */

/**
 * @typedef {object} Action
 * @property {Child[]} name what it does, as in "Remove n3"
 * @property {string} route
 * @property {import('./names.js').Values} [values]
 * @property {import('./api.js').Options} [options]
 * @property {(answer: any) => Result | void} done takes the node's answer; it returns nothing if the page itself shows the outcome
 * @property {string} lost what to check or do if no answer comes
 * @property {boolean} [harmless] whether the action has certainly failed if no answer comes, because only the answer matters
 * @property {() => unknown} [refresh] updates what the action may have changed
 * @property {HTMLElement} [place] where to report, if not at the bottom of the page
 */

/** A node retries a command for commit-timeout, 10 s by default, and then says itself what has become of it. */
const timeout = 20_000

/** @type {Set<string>} the requests that wait for their answer */
const pending = new Set()

/**
 * Runs an action, unless the same one still waits for its answer.
 * @param {Action} action
 */
export async function act(action) {
  const { route, values = {}, options, place = part('#outcomes') } = action
  const request = `${route}?${encode(values)}`
  if (pending.has(request)) return
  clearOutcomes(action.place ? '.outcome' : '.done', place)
  const notice = h('div.outcome.waiting', {}, h('p', {}, h('strong', {}, 'Waiting for the node: '), action.name))
  pending.add(request)
  place.prepend(notice)
  place.scrollTop = 0
  const [kind, ...content] = await post(route, values, { timeout, once: true, ...options })
    .then((answer) => success(action.done(answer)))
    .catch((error) => failed(action, error))
  pending.delete(request)
  const dismiss = !action.place && button('Dismiss', () => keepingFocus(place, () => outcome.remove()))
  const outcome = h(`div.outcome.${kind}`, { role: kind !== 'done' && 'alert' }, dismiss, content)
  notice.replaceWith(...content.length ? [outcome] : [])
  action.refresh?.()
}

/**
 * Returns the kind and the content of the notice of an action that the node has answered.
 * @param {Result | void} result
 * @returns {[string, ...Child[]]}
 */
function success(result) {
  if (!result) return ['done']
  const { text, doubts = [], idle } = result
  return [doubts.length || idle ? 'doubtful' : 'done', h('p', {}, text), ...doubts.map((doubt) => h('p', {}, doubt))]
}

/** @type {(action: Action, error: unknown) => [string, ...Child[]]} */
function failed({ name, lost, harmless }, error) {
  const [kind, title] = isRefusal(error) ? ['refused', 'Refused'] : harmless ? ['failed', 'Failed'] : ['unknown', 'Outcome unknown']
  return [kind, h('p', {}, h('strong', {}, `${title}: `), name), h('p', {}, reasonOf(error)), kind !== 'refused' && h('p', {}, lost)]
}

/**
 * Removes the notices that match a selector, except those of actions that wait.
 * @param {string} selector
 * @param {HTMLElement} [place]
 */
export function clearOutcomes(selector, place = part('#outcomes')) {
  keepingFocus(place, () => place.querySelectorAll(`${selector}:not(.waiting)`).forEach((notice) => notice.remove()))
}

/**
 * Says what an action will do, and runs it when the user agrees.
 * @param {{title: string, effect: Child[], verb: string, danger?: boolean}} question
 * @param {Action} action
 */
export function ask({ title, effect, verb, danger }, action) {
  const agree = () => {
    if (!opened.open) return
    opened.close() // first, or a screen reader would not announce the rest
    act(action)
  }
  const opened = dialog(title, h('p', {}, effect), h('p.muted', {}, 'The node logs this action as ', h('code', {}, login.user?.user), '.'),
    form('buttons', agree, button('Cancel', () => opened.close()), h(`button.${danger ? 'danger' : 'primary'}`, {}, verb)))
}
