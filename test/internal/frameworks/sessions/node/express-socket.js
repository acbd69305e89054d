// express-own.js with Socket.IO, whose events login, logout and visit answer like the routes. With $REQUIRED_ONLY, a socket keeps
// the session of its handshake.
import { Server } from 'socket.io'
import { reloadSession } from '../../../../../examples/socket.io/reload-session.mjs'
import { app, call, sessions } from './express-base.js'
import { server } from './express-own.js'
import { isRequiredOnly, visit } from './users.js'

const io = new Server(server)
io.engine.use(sessions)
if (!isRequiredOnly) {
  io.on('connection', reloadSession)
}

const events = {
  async login (req, user) {
    Object.assign(req.session, { userId: user, visits: 0 })
    await call(req, 'save')
    return 'welcome'
  },
  async logout (req, way) {
    delete req.session.userId
    await call(req, way === 'destroy' ? 'destroy' : 'save')
    return 'goodbye'
  },
  async visit (req) {
    const page = await visit(req.session.userId && { id: req.session.userId }, req.session, {})
    await call(req, 'save')
    return page
  },
}

io.on('connection', (socket) => {
  socket.join(`user ${socket.request.session.userId}`)
  for (const [name, handle] of Object.entries(events)) {
    socket.on(name, (argument, answer) => handle(socket.request, argument).then(answer, () => answer('failed')))
  }
})

app.post('/broadcast', async (req, res) => {
  const receipts = await io.to(`user ${req.body.user}`).timeout(60_000).emitWithAck('news')
  res.send(`${receipts.length} received`)
})
