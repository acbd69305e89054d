// Better Auth, with its sessions in Redis alone.
import { AsyncLocalStorage } from 'node:async_hooks'
import { redisStorage } from '@better-auth/redis-storage'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { createAuthMiddleware } from 'better-auth/api'
import { fromNodeHeaders } from 'better-auth/node'
import { admin } from 'better-auth/plugins'
import express from 'express'
import Redis from 'ioredis'
import { confirmSignOut } from '../../../../../examples/better-auth/confirm-sign-out.mjs'
import { note, optional, page, pause, prefix, secret, url } from './users.js'

const users = ['4711', '815', 'ada']
const email = (id) => `${id}@example.com`

const text = { type: 'string', defaultValue: '' }

const client = new Redis(url, { commandTimeout: 12_000 })
const auth = betterAuth({
  secret,
  baseURL: `http://127.0.0.1:${process.env.PORT}`,
  telemetry: { enabled: false },
  database: memoryAdapter({
    user: users.map((id) => ({ id, name: id, email: email(id), createdAt: new Date(), updatedAt: new Date() })),
    account: users.map((id) => ({ id, userId: id, accountId: id, providerId: 'credential', password: 'secret' })),
  }),
  secondaryStorage: redisStorage({ client, keyPrefix: prefix }),
  session: { additionalFields: { visits: { type: 'number', defaultValue: 0 }, cart: text, message: text } },
  emailAndPassword: { enabled: true, password: { verify: async ({ hash, password }) => hash === password } },
  plugins: [admin({ adminUserIds: ['4711'] })],
  ...optional({
    hooks: { after: createAuthMiddleware(confirmSignOut) },
  }),
})

const reply = (res, { headers }, text) => res.set('Set-Cookie', headers.getSetCookie()).send(text)

// Runs change on the session's fields, and saves them. Anonymous visitors have no session.
async function update (req, res, change) {
  const headers = fromNodeHeaders(req.headers)
  const found = await auth.api.getSession({ headers })
  const fields = { cart: found?.session.cart, message: found?.session.message }
  const answer = await change(found?.user.id, fields)
  if (!found) return res.send(answer)
  const body = { cart: fields.cart, message: fields.message ?? '' }
  reply(res, await auth.api.updateSession({ headers, body, returnHeaders: true }), answer)
}

const app = express().use(express.urlencoded())
app.get('/page', (req, res) => update(req, res, page))
app.post('/note', (req, res) => update(req, res, (_, fields) => note(fields, req.body)))
app.post('/', async (req, res) => {
  const body = { email: email(req.body.user), password: req.body.password }
  reply(res, await auth.api.signInEmail({ body, returnHeaders: true }), 'welcome')
})
app.get('/', async (req, res) => {
  const headers = fromNodeHeaders(req.headers)
  const found = await auth.api.getSession({ headers })
  if (!found) return res.send('please log in')
  await pause(req.query)
  const visits = found.session.visits + 1
  reply(res, await auth.api.updateSession({ headers, body: { visits }, returnHeaders: true }), `${found.user.id} ${visits}`)
})

// The admin plugin reads the session itself, so a slow request waits at the plugin's first write.
const form = new AsyncLocalStorage()
const { internalAdapter } = await auth.$context
for (const name of ['createSession', 'deleteSession']) {
  const write = internalAdapter[name]
  internalAdapter[name] = (...parameters) => pause(form.getStore() ?? {}).then(() => write(...parameters))
}

// The plugin creates a second session, whose impersonatedBy names the administrator. The first stays, in a cookie of its own.
async function callPlugin (req, res, endpoint, body) {
  const options = { headers: fromNodeHeaders(req.headers), body, returnHeaders: true }
  reply(res, await form.run(req.body, endpoint, options), 'switched')
}
app.post('/impersonate', (req, res) => callPlugin(req, res, auth.api.impersonateUser, { userId: req.body.user }))
app.post('/return', (req, res) => callPlugin(req, res, auth.api.stopImpersonating))

app.post('/logout', async (req, res) => {
  const headers = fromNodeHeaders(req.headers)
  const found = req.body.way === 'revoke' && await auth.api.getSession({ headers })
  if (found) return reply(res, await auth.api.revokeSession({ headers, body: { token: found.session.token }, returnHeaders: true }), 'goodbye')
  reply(res, await auth.api.signOut({ headers, returnHeaders: true }), 'goodbye')
})
app.listen(process.env.PORT, '127.0.0.1')
