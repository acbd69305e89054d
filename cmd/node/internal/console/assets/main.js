// @ts-check
// Chooses between the login page and the views.
import { act, clearOutcomes } from './actions.js'
import { failure, hasCode, login, post, waiting } from './api.js'
import { clusterView } from './cluster.js'
import { button, card, code, field, form, h, keepingFocus, part, render } from './dom.js'
import { keysView, slowLogView } from './keys.js'
import { sessionsView } from './sessions.js'
import { forgetCluster, healthBanner, watch } from './watch.js'

/** @typedef {(signal: AbortSignal) => HTMLElement[]} Content */

/** @type {(content: Content) => Content} */
const withHealth = (content) => (signal) => [healthBanner(signal), ...content(signal)]

/** @type {{hash: string, title: string, content: Content}[]} */
const views = [
  { hash: '#cluster', title: 'Cluster', content: clusterView },
  { hash: '#sessions', title: 'Sessions', content: withHealth(sessionsView) },
  { hash: '#keys', title: 'Keys', content: withHealth(keysView) },
  { hash: '#slowlog', title: 'Slow log', content: withHealth(slowLogView) },
]

let shown = new AbortController()

/** @type {(title: string, content: Content) => void} */
function show(title, content) {
  shown.abort()
  shown = new AbortController()
  document.title = `${title} · Holdfast`
  for (const open of document.querySelectorAll('dialog')) open.close()
  const { user } = login
  render(part('nav'), user && views.map((v) => h('a', { href: v.hash, 'aria-current': v.title === title && 'page' }, v.title)))
  render(part('#account'), user && [h('bdi.muted', {}, user.user), user.anonymous ? button('Switch user', () => loginPage()) : button('Log out', logOut)])
  keepingFocus(part('#view'), () => part('#view').replaceChildren(h('h1', {}, title), ...content(shown.signal)))
}

function route() {
  const { title, content } = views.find((v) => v.hash === location.hash) ?? views[0]
  if (login.user) show(title, content)
}

/** @param {string} [reason] why the user has to log in again */
function loginPage(reason) {
  leave()
  const place = h('div', { 'aria-live': 'polite' })
  /** @param {Record<string, string>} values */
  const submit = (values) => act({
    name: ['Log in'], route: 'login', values, options: { once: false }, place, done: enter,
    lost: 'Log in again when the node answers, or open the console of another node.',
  })
  show('Log in', () => [h('div.login', {}, card('Log in to the cluster', h('p.muted', {}, reason, 'Log in as an ACL user. Its permissions apply here too.'),
    form('stack', submit, field('User', 'user', { placeholder: 'default', autocomplete: 'username' }),
      field('Password', 'password', { type: 'password', autocomplete: 'current-password' }), place, h('button.primary', {}, 'Log in'))))])
  part('input').focus()
}

const logOut = () => act({
  name: ['Log out'], route: 'logout', options: { once: false },
  lost: 'You may still be logged in, and so may the next person at this browser. Log out again when the node answers, or delete this site’s cookies.',
  done() {
    clearOutcomes('.outcome') // they may name users
    start()
    return { text: 'You have logged out.' }
  },
})

/** @param {import('./api.js').User} user */
function enter(user) {
  if (!user.anonymous) clearOutcomes('.done')
  login.user = user
  route()
}

function leave() {
  login.user = null
  forgetCluster()
}

/** @returns {Promise<void>} */
function start() {
  leave()
  show('Connecting', () => [waiting()])
  return post('me', {}, { timeout: 20_000 }).then(enter, (error) => {
    if (hasCode(error, 'NOAUTH', 'WRONGPASS')) return loginPage()
    const remedy = String(error).includes('--console-url')
      && h('p', {}, 'If this is your proxy, start the node with:', h('br'), code(`--console-url ${location.origin}${location.pathname}`))
    show('Unavailable', () => [h('div.login', {},
      card('The console is unavailable', h('div.stack', {}, failure(error), remedy, button('Try again', start))))])
  })
}

addEventListener('hashchange', () => {
  clearOutcomes('.done')
  route()
  part('#view').focus({ preventScroll: true })
})
addEventListener('loggedout', () => loginPage('The node no longer accepts your login. '))
addEventListener('rightschanged', start)
addEventListener('state', route)
start()
watch()
