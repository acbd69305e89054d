// express-openid-connect with connect-redis. The same process plays the identity provider, which logs in whoever is named.
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto'
import { RedisStore } from 'connect-redis'
import express from 'express'
import { auth } from 'express-openid-connect'
import { createClient } from 'redis'
import { secret, url, visit } from './users.js'

const baseURL = `http://127.0.0.1:${process.env.PORT}`
const issuer = `${baseURL}/provider`
const keys = generateKeyPairSync('rsa', { modulusLength: 2048 })

function token (claims) {
  const now = Math.floor(Date.now() / 1000)
  const signed = [{ alg: 'RS256' }, { iss: issuer, aud: 'shop', iat: now, exp: now + 3600, ...claims }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${sign('sha256', Buffer.from(signed), keys.privateKey).toString('base64url')}`
}

const provider = express.Router()
provider.get('/.well-known/openid-configuration', (req, res) => res.json({
  issuer,
  authorization_endpoint: `${issuer}/authorize`,
  token_endpoint: `${issuer}/token`,
  jwks_uri: `${issuer}/keys`,
  response_types_supported: ['code'],
  id_token_signing_alg_values_supported: ['RS256'],
}))
provider.get('/keys', (req, res) => res.json({ keys: [keys.publicKey.export({ format: 'jwk' })] }))
provider.get('/authorize', ({ query }, res) => {
  const code = token({ sub: query.login_hint, nonce: query.nonce })
  res.redirect(`${query.redirect_uri}?${new URLSearchParams({ code, state: query.state })}`)
})
provider.post('/token', (req, res) => res.json({ id_token: req.body.code, access_token: randomUUID(), token_type: 'Bearer' }))
provider.post('/logout', async (req, res) => {
  const claims = { sub: req.body.user, jti: randomUUID(), events: { 'http://schemas.openid.net/event/backchannel-logout': {} } }
  const answer = await fetch(`${baseURL}/backchannel-logout`, { method: 'POST', body: new URLSearchParams({ logout_token: token(claims) }) })
  res.send(answer.ok ? 'sent' : await answer.text())
})

const client = await createClient({ url }).on('error', console.error).connect()
const app = express()
app.use(express.urlencoded())
app.use('/provider', provider)
app.use(auth({
  baseURL,
  secret,
  issuerBaseURL: issuer,
  clientID: 'shop',
  clientSecret: secret,
  authorizationParams: { response_type: 'code' },
  authRequired: false,
  backchannelLogout: true,
  session: { store: new RedisStore({ client }) },
}))
app.post('/', (req, res) => res.oidc.login({ returnTo: '/say/welcome', authorizationParams: { login_hint: req.body.user } }))
app.get('/', async (req, res) => res.send(await visit(req.oidc.user && { id: req.oidc.user.sub }, req.appSession, req.query)))
app.post('/logout', (req, res) => res.oidc.logout({ returnTo: '/say/goodbye' }))
app.get('/say/:word', (req, res) => res.type('text').send(req.params.word))
app.listen(process.env.PORT, '127.0.0.1')
