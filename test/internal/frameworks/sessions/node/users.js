// What the Node.js applications share.
import { Strategy } from 'passport-local'

export const secret = 'of the tests, and of at least 32 characters'
export const url = `redis://127.0.0.1:${process.env.REDIS_PORT}`
export const prefix = process.env.KEY_PREFIX

export const isRequiredOnly = 'REQUIRED_ONLY' in process.env
export const optional = (options) => (isRequiredOnly ? {} : options)

export const passwords = new Strategy({ usernameField: 'user' }, (id, password, done) => done(null, password === 'secret' && { id }))

export async function pause (query) {
  if (query.slow) await (await fetch(process.env.GATE)).text()
}

export async function visit (user, session, query) {
  if (!user) return 'please log in'
  await pause(query)
  session.visits = (session.visits ?? 0) + 1
  return `${user.id} ${session.visits}`
}

export async function note (session, { name, word, slow }) {
  await pause({ slow })
  session[name] = name === 'cart' ? (session.cart ?? '') + word : word
  return 'noted'
}

export function page (id, session) {
  const shown = [id, session.cart, session.message].join(';')
  if (session.message) session.message = undefined
  return shown
}

export function goodbye (session, { word }) {
  if (session && word) session.message = word
  return 'goodbye'
}
