// What the applications with express-session and connect-redis share.
import { promisify } from 'node:util'
import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import { createClient } from 'redis'
import { note, pause, prefix, secret, url } from './users.js'

const client = await createClient({ url }).on('error', console.error).connect()

export const sessions = session({ store: new RedisStore({ client, prefix }), secret, resave: false, saveUninitialized: false })
export const app = express()
app.use(express.urlencoded(), sessions)
app.post('/note', async (req, res) => {
  const answer = await note(req.session, req.body)
  if (req.body.way === 'save') await call(req, 'save')
  res.send(answer)
})
app.post('/renew', async (req, res) => {
  await pause(req.body)
  const entries = { ...req.session }
  await call(req, 'regenerate')
  Object.assign(req.session, entries)
  res.send('renewed')
})

export const call = (req, method) => promisify(req.session[method]).call(req.session)
