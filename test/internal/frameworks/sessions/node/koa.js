// koa-session, koa-redis and koa-passport.
import { bodyParser } from '@koa/bodyparser'
import Koa from 'koa'
import passport from 'koa-passport'
import redisStore from 'koa-redis'
import session from 'koa-session'
import { passwords, secret, url, visit } from './users.js'

passport.use(passwords)
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const app = new Koa({ keys: [secret] })
app.use(bodyParser()).use(session({ store: redisStore({ url }) }, app))
app.use(passport.initialize()).use(passport.session())

app.use(async (ctx) => {
  if (ctx.method === 'GET') {
    ctx.body = await visit(ctx.state.user, ctx.session, ctx.query)
  } else if (ctx.path === '/logout') {
    await ctx.logout()
    ctx.body = 'goodbye'
  } else {
    await passport.authenticate('local')(ctx, async () => {
      ctx.session.visits = 0
      ctx.body = 'welcome'
    })
  }
})
app.listen(process.env.PORT, '127.0.0.1')
