// @fastify/session, connect-redis and @fastify/passport.
import cookie from '@fastify/cookie'
import formbody from '@fastify/formbody'
import { Authenticator } from '@fastify/passport'
import { RedisStore } from 'connect-redis'
import fastify from 'fastify'
import { createClient } from 'redis'
import { withCompareAndSet } from '../../../../../examples/fastify/compare-and-set.mjs'
import { goodbye, note, page, passwords, pause, prefix, secret, url, visit } from './users.js'

const { default: session } = await import(process.env.FASTIFY_SESSION ?? '@fastify/session')

const passport = new Authenticator()
passport.use(passwords)
passport.registerUserSerializer(async (user) => user.id)
passport.registerUserDeserializer(async (id) => ({ id }))

const client = await createClient({ url, commandOptions: { timeout: 12_000 } }).on('error', console.error).connect()
const store = withCompareAndSet(new RedisStore({ client }))
store.prefix = prefix ?? store.prefix
const app = fastify()
app.register(formbody).register(cookie)
app.register(session, { store, secret, cookie: { secure: false } })
app.register(passport.initialize()).register(passport.secureSession())

const authenticate = passport.authenticate('local', { authInfo: false })
app.post('/', async function (request, reply) {
  if (request.body.way === 'keep') request.session.set('passport', request.body.user)
  else await authenticate.call(this, request, reply)
  return 'welcome'
})
app.get('/', (request) => visit(request.user, request.session, request.query))
app.get('/page', async (request) => page(request.user?.id, request.session))
app.post('/note', (request) => note(request.session, request.body))
app.post('/cut', async (request) => {
  request.session.message = '😀'.slice(0, 1) // as in a text that is shortened to some length
  return 'noted'
})
app.post('/switch', async (request) => {
  request.session.set('passport', request.body.user)
  return 'switched'
})
// request.login takes a new id and empties the session, so the first user is stored after it.
app.post('/impersonate', async (request) => {
  const { id } = request.user
  await pause(request.body)
  await request.login({ id: request.body.user })
  request.session.set('originalUser', id)
  return 'switched'
})
app.post('/return', async (request, reply) => {
  const id = request.session.get('originalUser')
  if (!id) return reply.code(403).send()
  await pause(request.body)
  await request.login({ id })
  return 'switched'
})
// From 11.2 on, a new id changes only the generation in the session's metadata, and the key stays.
app.post('/renew', async (request) => {
  await pause(request.body)
  await request.session.regenerate(Object.keys(request.session).filter((name) => name !== '__fastifySessionMetadata'))
  return 'renewed'
})
app.post('/logout', async (request) => {
  if (request.body.way === 'destroy') await request.session.destroy()
  else if (request.body.way === 'unset') request.session.set('passport', undefined)
  else await request.logout()
  return goodbye(request.session, request.body)
})
await app.listen({ port: process.env.PORT, host: '127.0.0.1' })
