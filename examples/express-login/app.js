// A login that survives the death of any node. README.md says how to try it.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import { createClient } from 'redis'
import { devices } from './devices.js'
import { home, loginForm } from './pages.js'

const { PORT = 3000, REDIS_URL = 'redis://127.0.0.1:7000' } = process.env
const production = process.env.NODE_ENV === 'production'

// It signs the cookies, so all instances of the application need the same secret. If it is not
// set, all logins end with this process.
const secret = process.env.SESSION_SECRET ?? randomBytes(32).toString('hex')

// In a real application the users are in a database, and their passwords are hashed.
const passwords = new Map([['ada', 'lovelace'], ['grace', 'hopper']])

const client = createClient({ url: REDIS_URL, commandOptions: { timeout: 12_000 } })
client.on('error', (err) => console.error('redis:', err.message)) // it connects again by itself
await client.connect()

const app = express()
if (production) app.set('trust proxy', 1) // HTTPS ends at a proxy in front
app.use(express.urlencoded())
const store = new RedisStore({ client, prefix: 'login:' })
app.use(session({
  store,
  secret,
  name: 'login',
  resave: false, // do not save a session that has not changed
  saveUninitialized: false, // no cookie before the login
  rolling: true, // the session ends half an hour after the last visit, not after the login
  cookie: { maxAge: 30 * 60 * 1000, httpOnly: true, sameSite: 'lax', secure: production },
}))

// Calls a method of the session, and returns a promise.
const call = (req, method) => promisify(req.session[method]).call(req.session)

app.get('/', (req, res) => {
  const { user } = req.session
  if (!user) return res.send(loginForm())
  req.session.visits++
  res.send(home(user, req.session.visits))
})

// A slow page saves its session when it ends, even if the user has logged out in the meantime.
app.get('/slow', async (req, res) => {
  const { user } = req.session
  if (!user) return res.redirect('/')
  await setTimeout(10_000)
  req.session.visits++
  res.send(home(user, req.session.visits))
})

app.post('/login', async (req, res) => {
  const { user, password } = req.body ?? {}
  if (!passwords.has(user) || passwords.get(user) !== password) {
    return res.status(401).send(loginForm('That is not the name and password of a user.'))
  }
  await call(req, 'regenerate') // a new id, so that nobody can log in with the old one
  Object.assign(req.session, { user, visits: 0 })
  await call(req, 'save') // before the browser loads the next page
  res.redirect('/')
})

app.post('/logout', async (req, res) => {
  await call(req, 'destroy')
  res.clearCookie('login').redirect('/')
})

app.use('/devices', devices(client, store.prefix))

const server = app.listen(PORT, '127.0.0.1', (err) => {
  if (err) throw err
  console.log(`http://127.0.0.1:${server.address().port} keeps its logins at ${new URL(REDIS_URL).host}`)
})
