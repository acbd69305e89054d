// Better Auth, with its sessions in Redis alone.
import { redisStorage } from '@better-auth/redis-storage'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { fromNodeHeaders } from 'better-auth/node'
import express from 'express'
import Redis from 'ioredis'
import { pause, secret, url } from './users.js'

const users = ['4711', '815']
const email = (id) => `${id}@example.com`

const auth = betterAuth({
  secret,
  baseURL: `http://127.0.0.1:${process.env.PORT}`,
  telemetry: { enabled: false },
  database: memoryAdapter({
    user: users.map((id) => ({ id, name: id, email: email(id), createdAt: new Date(), updatedAt: new Date() })),
    account: users.map((id) => ({ id, userId: id, accountId: id, providerId: 'credential', password: 'secret' })),
  }),
  secondaryStorage: redisStorage({ client: new Redis(url) }),
  session: { additionalFields: { visits: { type: 'number', defaultValue: 0 } } },
  emailAndPassword: { enabled: true, password: { verify: async ({ hash, password }) => hash === password } },
})

const reply = (res, { headers }, text) => res.set('Set-Cookie', headers.getSetCookie()).send(text)

const app = express()
app.post('/', express.urlencoded(), async (req, res) => {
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
  reply(res, await auth.api.signOut({ headers: fromNodeHeaders(req.headers), returnHeaders: true }), 'goodbye')
})
app.listen(process.env.PORT, '127.0.0.1')
