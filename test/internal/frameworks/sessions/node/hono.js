// hono-sessions, for which there is no preset. It has no store for Redis, so each application writes its own.
import { serve } from '@hono/node-server'
import { Hono } from 'hono'
import { sessionMiddleware } from 'hono-sessions'
import { createClient } from 'redis'
import { pause, secret, url } from './users.js'

const expireAfterSeconds = 900
const client = await createClient({ url, commandOptions: { timeout: 12_000 } }).on('error', console.error).connect()
const save = (id, session) => client.set(`session:${id}`, JSON.stringify(session), { EX: expireAfterSeconds })
const store = {
  getSessionById: async (id) => JSON.parse(await client.get(`session:${id}`)),
  createSession: save,
  persistSessionData: save,
  deleteSession: (id) => client.del(`session:${id}`),
}

const app = new Hono()
app.use(sessionMiddleware({ store, encryptionKey: secret, expireAfterSeconds }))

app.post('/', async (c) => {
  const { user, password, way } = await c.req.parseBody()
  if (password !== 'secret') return c.text('wrong password', 401)
  if (way !== 'keep') c.set('session_key_rotation', true)
  c.get('session').set('user_id', Number(user))
  c.get('session').set('visits', 0)
  return c.text('welcome')
})

app.get('/', async (c) => {
  const session = c.get('session')
  if (!session.get('user_id')) return c.text('please log in')
  await pause(c.req.query())
  session.set('visits', session.get('visits') + 1)
  return c.text(`${session.get('user_id')} ${session.get('visits')}`)
})

app.get('/page', (c) => c.text(['user_id', 'cart', 'message'].map((name) => c.get('session').get(name)).join(';')))

app.post('/note', async (c) => {
  const session = c.get('session')
  const { name, word, slow } = await c.req.parseBody()
  await pause({ slow })
  if (name === 'cart') session.set('cart', (session.get('cart') ?? '') + word)
  else session.flash('message', word)
  return c.text('noted')
})

app.post('/switch', async (c) => {
  const { user } = await c.req.parseBody()
  c.get('session').set('user_id', Number(user))
  return c.text('switched')
})

app.post('/logout', async (c) => {
  const session = c.get('session')
  const { way, word } = await c.req.parseBody()
  if (way === 'unset' || way === 'regenerate') session.forget('user_id')
  else session.deleteSession()
  if (way === 'regenerate') c.set('session_key_rotation', true)
  if (word) session.flash('message', word)
  return c.text('goodbye')
})

serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(process.env.PORT) })
