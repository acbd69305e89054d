// express-session, connect-redis and Passport. $PASSPORT names its package, and with $OBJECT the session holds the user as an
// object.
import { promisify } from 'node:util'
import { app, call } from './express-base.js'
import { goodbye, page, passwords, pause, visit } from './users.js'

const { default: passport } = await import(process.env.PASSPORT ?? 'passport')
const serialized = (id) => process.env.OBJECT ? { id, username: `user ${id}` } : id

passport.use(passwords)
passport.serializeUser((user, done) => done(null, serialized(user.id)))
passport.deserializeUser((stored, done) => done(null, { id: stored.id ?? stored }))
app.use(passport.initialize(), passport.session())

const authenticate = (req, res, next) => passport.authenticate('local', { keepSessionInfo: req.body.way === 'keep' })(req, res, next)
app.post('/', authenticate, (req, res) => {
  req.session.visits = 0
  res.send('welcome')
})
app.get('/', async (req, res) => res.send(await visit(req.user, req.session, req.query)))
app.get('/page', (req, res) => res.send(page(req.user?.id, req.session)))

app.post('/switch', (req, res) => {
  req.session.passport.user = serialized(req.body.user)
  res.send('switched')
})

// From Passport 0.6 on, req.login takes a new id and empties the session, so the first user is stored after it.
const become = (req, id) => promisify(req.login).call(req, { id }, { keepSessionInfo: req.body.way === 'keep' })
app.post('/impersonate', async (req, res) => {
  const { id } = req.user
  await pause(req.body)
  await become(req, req.body.user)
  req.session.originalUser = id
  res.send('switched')
})
app.post('/return', async (req, res) => {
  const id = req.session.originalUser
  if (!id) return res.sendStatus(403)
  await pause(req.body)
  delete req.session.originalUser
  await become(req, id)
  res.send('switched')
})

app.post('/logout', async (req, res) => {
  if (req.body.way === 'destroy') await call(req, 'destroy')
  else if (process.env.PASSPORT) req.logout()
  else await promisify(req.logout).call(req, { keepSessionInfo: req.body.way === 'keep' })
  res.send(goodbye(req.session, req.body))
})
app.listen(process.env.PORT, '127.0.0.1')
