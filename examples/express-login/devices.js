// @ts-check
/// <reference types="express-session" />
// The page "Your devices": a user's sessions, from the cluster's index.
import express from 'express'
import { ErrorReply } from 'redis'
import { page } from './pages.js'

/** @typedef {{ handle: string, began: number, seen: number }} Device An entry of SESSION LIST; times are Unix milliseconds. */

/**
 * Returns the routes of the page. Its forms are POSTs, which carry the SameSite cookie only from this site.
 * @param {Pick<import('redis').RedisClientType, 'sendCommand'>} client
 * @param {string} prefix of the session keys
 * @returns {express.Router}
 */
export function devices (client, prefix) {
  /** @type {<Reply>(...words: string[]) => Promise<Reply>} */
  const session = (...words) => client.sendCommand(['SESSION', ...words])
  const router = express.Router()

  router.use((req, res, next) => {
    if (!('user' in req.session)) return res.redirect('/')
    res.locals.user = req.session.user
    next()
  })

  router.get('/', async (req, res) => {
    /** @type {[Device[], string]} */
    const [all, own] = await Promise.all([session('LIST', res.locals.user, 'PREFIX', prefix), session('HANDLE', prefix + req.sessionID)])
    res.set('Cache-Control', 'no-store').send(list(res.locals.user, all, own))
  })

  // With USER, the handle of somebody else's session matches nothing.
  router.post('/end', async (req, res) => {
    const handle = req.body?.handle
    if (typeof handle !== 'string' || !/^[0-9a-f]{16}$/.test(handle)) return res.status(400).send(problem('That is not a device.'))
    await session('REVOKE', 'USER', res.locals.user, 'HANDLE', handle, 'PREFIX', prefix)
    res.redirect('/devices')
  })

  router.post('/end-all', async (req, res) => {
    await session('REVOKE', 'USER', res.locals.user, 'PREFIX', prefix)
    res.redirect('/')
  })

  /** @type {express.ErrorRequestHandler} */
  const refused = (err, req, res, next) => {
    if (!(err instanceof ErrorReply)) return next(err)
    console.error('devices:', err.message)
    const lacksPolicy = err.message.includes('no session policy')
    const advice = lacksPolicy ? `This page needs: POLICY PRESET express PREFIX ${prefix} PATH user` : 'Please try again later.'
    res.status(503).send(problem(`Sessions cannot be listed or ended. ${advice}`))
  }
  return router.use(refused)
}

/** @type {(text: string) => string} */
const escape = (text) => text.replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`)

/** @type {(milliseconds: number) => string} */
const time = (milliseconds) => `${new Date(milliseconds).toISOString().slice(0, 16).replace('T', ' ')} UTC`

/** @type {(device: Device, own: boolean) => string} */
const item = ({ handle, began, seen }, own) => `<li><form method="post" action="/devices/end">
  <p><b>${own ? 'This device' : 'Another device'}</b><br>Logged in ${time(began)}<br>Last seen ${time(seen)}<br>
  <button name="handle" value="${escape(handle)}">Log out</button></p>
</form></li>`

/** @type {(user: string, all: Device[], own: string) => string} */
const list = (user, all, own) => page(`<h1>Your devices</h1>
<p>Where ${escape(user)} is logged in:</p>
<ul>${all.map((device) => item(device, device.handle === own)).join('\n')}</ul>
<form method="post" action="/devices/end-all"><button>Log out everywhere</button></form>
<p><a href="/">Back</a></p>`)

/** @type {(text: string) => string} */
const problem = (text) => page(`<h1>Your devices</h1>
<p class="wrong">${escape(text)}</p>
<p><a href="/">Back</a></p>`)
