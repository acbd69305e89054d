// express-session with a login of the application's own.
import { app, call } from './express-base.js'
import { goodbye, page, visit } from './users.js'

app.post('/', async (req, res) => {
  if (req.body.password !== 'secret') return res.sendStatus(401)
  if (req.body.way === 'clear') Object.keys(req.session).filter((name) => name !== 'cookie').forEach((name) => delete req.session[name])
  else if (req.body.way !== 'keep') await call(req, 'regenerate')
  req.session.userId = req.body.user
  res.send('welcome')
})

app.get('/', async (req, res) => res.send(await visit(req.session.userId && { id: req.session.userId }, req.session, req.query)))
app.get('/page', (req, res) => res.send(page(req.session.userId, req.session)))

app.post('/switch', (req, res) => {
  req.session.userId = req.body.user
  res.send('switched')
})

app.post('/logout', async (req, res) => {
  req.session.userId = null
  if (req.body.way === 'destroy') {
    await call(req, 'destroy')
  } else if (req.body.way !== 'unset') {
    await call(req, 'save')
    await call(req, 'regenerate')
  }
  res.send(goodbye(req.session, req.body))
})

export const server = app.listen(process.env.PORT, '127.0.0.1')
