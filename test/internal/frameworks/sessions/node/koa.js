// koa-session, koa-redis and koa-passport.
import { bodyParser } from '@koa/bodyparser'
import Koa from 'koa'
import passport from 'koa-passport'
import redisStore from 'koa-redis'
import session from 'koa-session'
import { goodbye, note, page, passwords, pause, prefix, secret, url, visit } from './users.js'

passport.use(passwords)
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const store = redisStore({ url, commandTimeout: 12_000 })
const app = new Koa({ keys: [secret] })
app.use(bodyParser()).use(session({ store, prefix }, app))
app.use(passport.initialize()).use(passport.session())

const routes = {
  'GET /': (ctx) => visit(ctx.state.user, ctx.session, ctx.query),
  'GET /page': (ctx) => page(ctx.state.user?.id, ctx.session),
  'POST /note': (ctx, form) => note(ctx.session, form),

  async 'POST /' (ctx, { way, user }) {
    if (way === 'clear') ctx.session = { passport: { user } }
    else if (way === 'keep') ctx.session.passport = { user }
    else await passport.authenticate('local')(ctx, async () => { ctx.session.visits = 0 })
    return 'welcome'
  },

  'POST /switch' (ctx, { user }) {
    ctx.session.passport = { user }
    return 'switched'
  },

  // The recipe for Passport. With koa-session, ctx.login takes a new id and keeps the session's data.
  async 'POST /impersonate' (ctx, form) {
    const { id } = ctx.state.user
    await pause(form)
    await ctx.login({ id: form.user })
    ctx.session.originalUser = id
    return 'switched'
  },

  async 'POST /return' (ctx, form) {
    const id = ctx.session.originalUser
    ctx.assert(id, 403)
    await pause(form)
    delete ctx.session.originalUser
    await ctx.login({ id })
    return 'switched'
  },

  async 'POST /renew' (ctx, form) {
    await pause(form)
    await ctx.session.regenerate()
    return 'renewed'
  },

  async 'POST /logout' (ctx, form) {
    if (form.way === 'destroy') ctx.session = null
    else if (form.way === 'unset') delete ctx.session.passport
    else await ctx.logout()
    return goodbye(ctx.session, form)
  },
}
app.use(async (ctx) => { ctx.body = await routes[`${ctx.method} ${ctx.path}`](ctx, ctx.request.body) })
app.listen(process.env.PORT, '127.0.0.1')
