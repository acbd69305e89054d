// express-session with a login that sets a flag beside the user's name. Its usual logout clears only the flag.
import { app, call } from './express-base.js'
import { visit } from './users.js'

app.post('/', (req, res) => {
  if (req.body.password !== 'secret') return res.sendStatus(401)
  Object.assign(req.session, { loggedin: true, username: req.body.user, visits: 0 })
  res.send('welcome')
})

app.get('/', async (req, res) => res.send(await visit(req.session.loggedin && { id: req.session.username }, req.session, req.query)))

app.post('/logout', async (req, res) => {
  req.session.loggedin = false
  if (req.body.way === 'unset') {
    delete req.session.username
  } else if (req.body.way === 'destroy') {
    await call(req, 'destroy')
  }
  res.send('goodbye')
})
app.listen(process.env.PORT, '127.0.0.1')
