// Auth.js with database sessions in its unstorage adapter. The login follows the link that it would send by mail.
import { Auth, skipCSRFCheck } from '@auth/core'
import { UnstorageAdapter } from '@auth/unstorage-adapter'
import express from 'express'
import { createStorage } from 'unstorage'
import redisDriver from 'unstorage/drivers/redis'
import { throwStoreErrors } from '../../../../../examples/authjs/throw-store-errors.mjs'
import { optional, page, pause, prefix, secret, url, visit } from './users.js'

const driver = redisDriver({
  url,
  commandTimeout: 12_000,
  base: prefix,
})
const storage = createStorage({ driver })
const adapter = UnstorageAdapter(storage)
let link

const config = {
  secret,
  adapter,
  skipCSRFCheck,
  trustHost: true,
  basePath: '/auth',
  providers: [{ id: 'mail', type: 'email', name: 'Mail', sendVerificationRequest: (request) => { link = request.url } }],
  callbacks: { session: ({ session }) => session },
  ...optional({
    logger: { error: throwStoreErrors(console.error) },
  }),
}

// With the parameter "throw", the application's own code inside Auth.js fails.
const fail = () => { throw new Error('of the application') }
const configOf = (req) => ('throw' in req.query ? { ...config, callbacks: { session: fail }, events: { signOut: fail } } : config)

async function auth (req, res, address, form) {
  const options = { headers: { cookie: req.headers.cookie ?? '' }, ...form && { method: 'POST', body: new URLSearchParams(form) } }
  const response = await Auth(new Request(new URL(address, `http://${req.headers.host}/auth/`), options), configOf(req))
  res.append('Set-Cookie', response.headers.getSetCookie())
  return response
}

const sessionOf = async (req, res) => (await auth(req, res, 'session')).json()

// Auth.js keeps nothing of the application's in a session, so a change of it is an extension.
const extend = (session) => session && adapter.updateSession({ sessionToken: session.sessionToken, expires: new Date(Date.now() + 864e5) })
const counters = {}

const app = express().use(express.urlencoded())
app.post('/', async (req, res) => {
  const user = { id: req.body.user, email: `${req.body.user}@example.com` }
  await storage.setItem(`user:${user.id}`, user)
  await storage.setItem(`user:email:${user.email}`, user.id)
  await auth(req, res, 'signout', {})
  await auth(req, res, 'signin/mail', { email: user.email })
  req.headers.cookie = ''
  await auth(req, res, link)
  res.send('welcome')
})
app.get('/', async (req, res) => {
  const session = await sessionOf(req, res)
  const shown = await visit(session?.user, counters[session?.sessionToken] ??= {}, req.query)
  await extend(session)
  res.send(shown)
})
app.get('/page', async (req, res) => res.send(page((await sessionOf(req, res))?.user.id, {})))
app.post('/note', async (req, res) => {
  const session = await sessionOf(req, res)
  await pause(req.body)
  await extend(session)
  res.send('noted')
})

// Auth.js has no impersonation, so the application creates a second session with the adapter, and keeps the first in a cookie.
const sessionCookie = 'authjs.session-token'
app.post('/impersonate', async (req, res) => {
  const { sessionToken, userId, expires } = await sessionOf(req, res)
  await pause(req.body)
  const created = await adapter.createSession({ sessionToken: crypto.randomUUID(), userId: req.body.user, impersonatedBy: userId, expires })
  res.cookie('impersonator', sessionToken).cookie(sessionCookie, created.sessionToken).send('switched')
})
app.post('/return', async (req, res) => {
  const first = req.headers.cookie?.match(/impersonator=([^;]+)/)
  if (!first) return res.sendStatus(403)
  const session = await sessionOf(req, res)
  await pause(req.body)
  if (session) await adapter.deleteSession(session.sessionToken)
  res.clearCookie('impersonator').cookie(sessionCookie, first[1]).send('switched')
})

app.post('/logout', async (req, res) => {
  await auth(req, res, 'signout', {})
  res.send('goodbye')
})
app.listen(process.env.PORT, '127.0.0.1')
