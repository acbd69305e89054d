// A login with Express.
import express from 'express'
import { RedisStore } from 'connect-redis'
import session from 'express-session'
import { createClient } from 'redis'

const secret = 'of the tests'
const app = express()

const client = createClient({ url: 'redis://127.0.0.1:6379', commandOptions: { timeout: 12_000 } })
client.on('error', (err) => console.error('redis:', err.message))
await client.connect()

app.use(session({ store: new RedisStore({ client }), secret, resave: false, saveUninitialized: false }))

app.post('/', express.urlencoded(), (req, res, next) => {
  req.session.regenerate((err) => {
    if (err) return next(err)
    Object.assign(req.session, { user: req.body.user, visits: 0 })
    res.send('welcome')
  })
})

app.get('/', (req, res) => {
  if (!req.session.user) return res.send('please log in')
  req.session.visits++
  res.send(`${req.session.user} ${req.session.visits}`)
})

app.post('/logout', (req, res, next) => {
  req.session.destroy((err) => (err ? next(err) : res.redirect('/')))
})

app.post('/unset', (req, res, next) => {
  delete req.session.user
  req.session.save((err) => (err ? next(err) : res.redirect('/')))
})

app.listen(process.env.PORT, '127.0.0.1')
