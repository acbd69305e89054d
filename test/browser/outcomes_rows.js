// Everything that the console asks of a node. outcomes.js runs each row against each fault, and TestEveryRouteHasRow fails if the
// page uses a route that has none.
//
// A row's `prepare` brings the cluster and the page to the last click, and `fire` makes that. `done` is what the page then says.
// An action has `happened`, which asks the cluster. A question has `within`, the part of the page that answers it, and may have
// `previous`, the answer to an earlier question, which must not stay. `volatile` marks an effect that a restart of the node undoes.
import { cluster, context, dialog, page, press, redis, redisAt, region, sees, urls, visit } from './chromium.js'

const key = (name) => `sess:${name.padEnd(32, '0')}`
const session = (user) => JSON.stringify({ cookie: {}, passport: { user } })
const view = page.locator('#view')
const policies = async () => String(await redisAt('n2', 'POLICY', 'LIST'))
const isLoggedIn = async () => (await context.request.get(`${urls.n1}/api/v1/me`)).ok()
const confirm = (verb) => () => press(verb, dialog)

let downloads = 0
page.on('download', () => downloads++)

async function open(hash) {
  await page.goto('about:blank')
  await page.goto(`${urls.n1}/#${hash}`)
  await page.getByRole('button', { name: 'Log out' }).waitFor()
}

async function find(user) {
  await redis('POLICY', 'PRESET', 'express')
  await redis('SET', key(user), session(user))
  await open('sessions')
  await page.getByLabel('User id').fill(user)
  await press('Find sessions')
  await sees(`${user} has 1 session`)
}

async function explain(name) {
  await page.getByLabel('Key', { exact: true }).fill(key(name))
  await press('Explain')
}

async function listKeys(name) {
  await redis('SET', name, session('value'))
  await open('keys')
  await page.getByLabel('Pattern').fill(name)
  await press('Search')
  await sees(/^1 key$/)
}

async function openSlowLog() {
  await cluster('slow', 'slow-client', 'GET', 'secret-argument')
  await open('slowlog')
  await sees('slow-client')
}

// The row of a card that loads by itself when its view opens.
const card = (name, route, title, within, done) => ({
  name, route, within, done,
  async prepare() {
    await open('slowlog')
  },
  fire: () => visit(title),
})

export const rows = [
  card('detect frameworks', 'sessions/detect', 'Sessions', view.locator('> .stack').nth(1), 'These look like express sessions'),
  {
    name: 'use a preset', route: 'policies/preset', fire: confirm('Set the policies'), done: 'The policies were changed',
    async prepare() {
      await open('sessions')
      await press('Use the preset')
    },
    happened: async () => (await policies()).includes('passport.user'),
  }, {
    name: 'set a policy', route: 'policies', method: 'POST', fire: confirm('Change the policy'), done: 'The policies were changed',
    async prepare() {
      await open('sessions')
      await page.getByLabel('Prefix', { exact: true }).fill('set:')
      await page.getByLabel('Kind').selectOption('evict')
      await page.getByLabel('Value').fill('first')
      await press('Set policy')
    },
    happened: async () => (await policies()).includes('set:'),
  }, {
    name: 'delete a policy', route: 'policies/delete', fire: confirm('Delete the policy'), done: 'The policies were changed',
    async prepare() {
      await redis('POLICY', 'SET', 'old:', 'EVICT', 'first')
      await open('sessions')
      await press('Delete evict of old:')
    },
    happened: async () => !(await policies()).includes('old:'),
  }, {
    name: 'revoke a session', route: 'sessions/revoke', fire: confirm('Revoke'), done: 'Revoked 1 session of one',
    async prepare() {
      await find('one')
      await press('Revoke')
    },
    happened: async () => await redisAt('n2', 'EXISTS', key('one')) === 0,
  }, {
    name: 'revoke all sessions', route: 'sessions/revoke', fire: confirm('Revoke'), done: 'Revoked 1 session of all',
    async prepare() {
      await find('all')
      await press('Revoke all')
    },
    happened: async () => await redisAt('n2', 'EXISTS', key('all')) === 0,
  }, {
    name: 'lift a fence', route: 'sessions/unfence', fire: confirm('Lift'), done: 'The fence was lifted',
    async prepare() {
      await redis('POLICY', 'SET', 'sess:', 'FENCE', '1h')
      await find('fenced')
      await redis('DEL', key('fenced'))
      await explain('fenced')
      await press('Lift the fence', region('Explain a key'))
    },
    happened: async () => await redisAt('n2', 'SESSION', 'UNFENCE', 'HANDLE', await redis('SESSION', 'HANDLE', key('fenced'))) === 0,
  }, {
    name: 'lift a block', route: 'sessions/unfence', fire: confirm('Lift'), done: 'The block was lifted',
    async prepare() {
      await redis('SESSION', 'REVOKE', 'USER', 'blocked', 'BLOCK', '10m')
      await redis('SET', key('blocked'), session('blocked'))
      await open('sessions')
      await press('Lift the block')
    },
    happened: async () => await redisAt('n2', 'SESSION', 'UNFENCE', 'USER', 'blocked') === 0,
  }, {
    name: 'download a backup', route: 'backup', fire: confirm('Download'), done: 'The whole backup has arrived', lost: 'Failed',
    async prepare() {
      await open('cluster')
      await press('Download a backup')
    },
    async happened(expected) {
      if (expected && !downloads) await page.waitForEvent('download')
      return downloads > 0
    },
  }, {
    name: 'log in', route: 'login', fire: () => press('Log in'), done: 'Log out', volatile: true, happened: isLoggedIn,
    refuse: () => redis('ACL', 'SETUSER', 'op', 'off'),
    async prepare() {
      await context.clearCookies()
      await page.reload()
      await page.getByLabel('User', { exact: true }).fill('op')
      await page.getByLabel('Password').fill('secret')
    },
  }, {
    name: 'log out', route: 'logout', fire: () => press('Log out'), done: 'You have logged out', volatile: true, isUnrestricted: true,
    prepare: () => open('slowlog'),
    happened: async () => !await isLoggedIn(),
  }, {
    name: 'find a user', route: 'sessions/list', fire: () => press('Find sessions'), within: region('Find a user'),
    previous: 'earlier has 1 session', done: 'User later',
    async prepare() {
      await find('earlier')
      await page.getByLabel('User id').fill('later')
    },
  }, {
    name: 'explain a key', route: 'sessions/explain', fire: () => explain('absent'), within: region('Explain a key'),
    previous: key('explained'), done: 'the key does not exist',
    async prepare() {
      await find('explained')
      await explain('explained')
      await sees(key('explained'), region('Explain a key'))
    },
  }, {
    name: 'search keys', route: 'keys', fire: () => press('Search'), within: region('Search'), previous: 'listed', done: 'No key matches',
    async prepare() {
      await listKeys('listed')
      await page.getByLabel('Pattern').fill('none')
    },
  }, {
    name: 'open a key', route: 'keys/value', prepare: () => listKeys('opened'), fire: () => press('opened'), within: dialog, done: 'passport',
  }, {
    name: 'reveal a key', route: 'keys/reveal', fire: () => press('Reveal key and value'), within: dialog, done: key('masked'),
    async prepare() {
      await listKeys(key('masked'))
      await page.getByRole('button', { name: 'sess:••••' }).click()
      await sees('This may be a session', dialog)
    },
  }, {
    name: 'refresh the slow log', route: 'slowlog', prepare: openSlowLog, fire: () => press('Refresh'), within: region('Slow commands'),
    previous: 'slow-client', done: 'slow-client',
  }, {
    name: 'reveal the slow log', route: 'slowlog/reveal', prepare: openSlowLog, fire: () => press('Reveal arguments'), within: region('Slow commands'),
    previous: 'slow-client', done: 'secret-argument',
  },
  card('list policies', 'policies', 'Sessions', region('Policies'), 'passport.user'),
  card('count sessions', 'sessions', 'Sessions', view.locator('> div:not(.stack)'), 'Active fences'),
  card('list prefixes', 'sessions/stats', 'Sessions', region('Prefixes'), 'sess:'),
  card('list dropped writes', 'sessions/dropped', 'Sessions', region('Dropped writes'), 'The user was blocked'),
  card('chart the last day', 'history', 'Sessions', region('Logins and endings'), 'logged in'),
  card('list agents', 'agents', 'Cluster', region('Agents'), 'No agent'),
  card('list the load', 'load', 'Cluster', region('Load by ACL user'), /Commands\/s|No client is active|No load is reported/),
  card('list the memory', 'memory', 'Cluster', region('Memory by prefix'), 'in use'),
  {
    name: 'watch the cluster', route: 'cluster', prepare: () => open('cluster'), fire: () => page.clock.runFor(500), within: page.locator('main'),
    done: 'follower', refusal: 'This needs the ACL permission for INFO', silence: 'which serves this page, does not answer',
  }, {
    name: 'open the page', route: 'me', prepare: () => open('slowlog'), fire: () => page.reload(), within: view, done: 'Slow commands',
    refuse: () => redis('ACL', 'SETUSER', 'op', 'off'), refusal: 'Log in to the cluster',
  }, {
    name: 'make a node the leader', route: 'cluster/leader', fire: confirm('Transfer leadership'), done: 'n3 leads.',
    async prepare() {
      while (await cluster('leader') !== 'n2') await redisAt('n2', 'CLUSTER', 'FAILOVER')
      await open('cluster')
      await press('Make leader', region('Node n3'))
    },
    happened: async () => await cluster('leader') === 'n3',
  }, { // last, because n3 does not return
    name: 'remove a node', route: 'cluster/forget', fire: confirm('Remove the node'), done: 'n3 was removed.',
    async prepare() {
      await cluster('kill', 'n3')
      await cluster('leader')
      await open('cluster')
      await press('Remove', region('Node n3'))
    },
    happened: async () => !(await redisAt('n2', 'CLUSTER', 'NODES')).includes(await cluster('address', 'n3')),
  },
]

export const firstSession = [key('first'), session('first')]
