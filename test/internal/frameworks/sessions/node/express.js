// express-session, connect-redis and Passport.
import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import passport from 'passport'
import { createClient } from 'redis'
import { passwords, secret, url, visit } from './users.js'

passport.use(passwords)
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const client = await createClient({ url }).on('error', console.error).connect()
const app = express()
app.use(session({ store: new RedisStore({ client }), secret, resave: false, saveUninitialized: false }), passport.session())

app.post('/', express.urlencoded(), passport.authenticate('local'), (req, res) => res.send('welcome'))
app.get('/', async (req, res) => res.send(await visit(req.user, req.session, req.query)))
app.post('/logout', (req, res, next) => req.logout((err) => err ? next(err) : res.send('goodbye')))
app.listen(process.env.PORT, '127.0.0.1')
