// @fastify/session, connect-redis and @fastify/passport.
import cookie from '@fastify/cookie'
import formbody from '@fastify/formbody'
import { Authenticator } from '@fastify/passport'
import session from '@fastify/session'
import { RedisStore } from 'connect-redis'
import fastify from 'fastify'
import { createClient } from 'redis'
import { passwords, secret, url, visit } from './users.js'

const passport = new Authenticator()
passport.use(passwords)
passport.registerUserSerializer(async (user) => user.id)
passport.registerUserDeserializer(async (id) => ({ id }))

const client = await createClient({ url }).on('error', console.error).connect()
const app = fastify()
app.register(formbody).register(cookie)
app.register(session, { store: new RedisStore({ client }), secret, cookie: { secure: false } })
app.register(passport.initialize()).register(passport.secureSession())

app.post('/', { preValidation: passport.authenticate('local', { authInfo: false }) }, async () => 'welcome')
app.get('/', (request) => visit(request.user, request.session, request.query))
app.post('/logout', async (request) => {
  await request.logout()
  return 'goodbye'
})
await app.listen({ port: process.env.PORT, host: '127.0.0.1' })
