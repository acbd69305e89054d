// Better Auth, with its sessions in Redis alone.
import { redisStorage } from '@better-auth/redis-storage'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { createAuthMiddleware } from 'better-auth/api'
import { fromNodeHeaders } from 'better-auth/node'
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
app.post('/logout', async (req, res) => {
  const headers = fromNodeHeaders(req.headers)
  const found = req.body.way === 'revoke' && await auth.api.getSession({ headers })
  if (found) return reply(res, await auth.api.revokeSession({ headers, body: { token: found.session.token }, returnHeaders: true }), 'goodbye')
  reply(res, await auth.api.signOut({ headers, returnHeaders: true }), 'goodbye')
})
app.listen(process.env.PORT, '127.0.0.1')
