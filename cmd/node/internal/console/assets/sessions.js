// @ts-check
import { ask, copyWarning, fill, get, may, post, whyNot } from './api.js'
import { chart } from './chart.js'
import { evidence } from './evidence.js'
import { button, card, choice, code, count, empty, field, form, h, loading, number, table, time } from './dom.js'

/**
 * @typedef {{handle: string, prefix: string, db: number, began: number, seen: number, expires: number | null}} Session
 * @typedef {{prefix: string, kind: string, value: string}} Policy
 * @typedef {{value: string, caveat: string}} Touch
 * @typedef {{name: string, prefix: string, path: string, users: number, anonymous: number, unreadable: number,
 *   guest: string, shape: string, doubt: string, ambiguous: boolean, touch?: Touch}} Framework
 * @typedef {{unreadable: number, doubt?: string, gaps?: string[], exempt?: string[]}} Coverage
 * @typedef {{at: number, logins: number, endings: number, dropped: number}} Minute
 */

const sessionKinds = ['user', 'guest', 'fence', 'mark', 'lifetime', 'idle', 'cap', 'probation', 'anonymous', 'shape', 'field', 'ended']

/** @param {AbortSignal} signal */
export function sessionsView(signal) {
  const warning = copyWarning()
  if (warning) return [warning]
  const offer = h('div.stack')
  return [offer, ...may('info') ? figures(signal) : [card('Figures', whyNot('info'))],
    card('Find a user', ...may('session|list') ? finder() : [whyNot('session|list')]),
    ...evidence(signal),
    card('Policies', ...may('policy|list') ? policies(offer) : [whyNot('policy|list')])]
}

/** @param {AbortSignal} signal */
function figures(signal) {
  const tiles = h('div', {}, loading())
  const minutes = chart({ names: ['logins', 'endings', 'late writes dropped'], format: (n) => number(n, 1), signal, bars: true })
  const update = () => fill(tiles, async () => {
    const s = await get('sessions')
    /** @type {Minute[]} */
    const all = s.minutes
    const now = all.at(-1)?.at ?? Date.now()
    minutes.show(all.map((m) => [m.at, m.logins, m.endings, m.dropped]), Math.min(all[0]?.at ?? now, now - 15 * 6e4), now + 6e4)
    return [h('dl.tiles', {}, [['Sessions', s.sessions], ['Users', s.users], ['Active fences', s.fences], ['Late writes dropped', s.dropped]]
      .map(([name, n]) => h('div.card', {}, h('dt', {}, name), h('dd', {}, number(n))))),
    s.indexing && h('p.muted', {}, 'Existing keys are being indexed, so these figures are incomplete.'),
    s.unreadable > 0 && h('p.muted', {}, `${count(s.unreadable, 'value')} cannot be read, and a revoke by user may miss them.`)]
  })
  const timer = setInterval(() => document.hidden || update(), 2000)
  signal.addEventListener('abort', () => clearInterval(timer))
  update()
  return [tiles, card('Per minute', minutes.element)]
}

/** @type {(unreadable: number) => string} */
const missed = (unreadable) => `${count(unreadable, 'session')} cannot be read and may be this user's.`

/**
 * Says why the index may lack sessions of a user.
 * @param {Coverage} coverage
 */
const caveats = ({ unreadable, doubt, gaps = [], exempt = [] }) => [
  unreadable && missed(unreadable),
  doubt && `The user may have sessions that a revoke does not end, because ${doubt}.`,
  ...gaps,
  ...exempt.map((prefix) => `Sessions under "${prefix}" are unprotected on purpose.`),
].filter(Boolean).join(' ')

function finder() {
  const found = h('div', { 'aria-live': 'polite' })

  /** @type {(user: string, handle?: string) => void} */
  const revoke = (user, handle) => ask({
    title: handle ? 'Revoke this session?' : 'Revoke all sessions of this user?', verb: 'Revoke', danger: true,
    effect: `${user} is logged out ${handle ? `of session ${handle}` : 'everywhere'}. A request that is still running cannot undo that.`,
    async run() {
      const { revoked, unreadable, doubt } = await post('sessions/revoke', handle ? { user, handle } : { user, all: '1' })
      await find(user)
      if (unreadable) return `Revoked ${count(revoked, 'session')}, but ${missed(unreadable)}`
      if (doubt) return `Revoked ${count(revoked, 'session')}, but the user may still be logged in, because ${doubt}.`
      return `Revoked ${count(revoked, 'session')}.`
    },
  })

  /** @param {string} user */
  const find = (user) => fill(found, async () => {
    /** @type {{total: number, sessions: Session[]} & Coverage} */
    const { total, sessions, ...coverage } = await get('sessions/list', { user })
    const caveat = caveats(coverage)
    if (!total && caveat) return empty(`No session of ${user} was found`, caveat)
    if (!total) return empty(`The cluster knows no session of ${user}`, 'The id must be exactly what a session holds at the path of its policy "user".')
    const revocable = may('session|revoke')
    return [
      caveat !== '' && h('div.health.warning', {}, h('p', {}, caveat)),
      h('div.foot', {}, h('p', {}, h('strong', {}, user), ` has ${count(total, 'session')}`, total > sessions.length && `; the newest ${sessions.length} are shown`),
        revocable && button('Revoke all', () => revoke(user), 'danger')),
      table('Sessions of the user', [...revocable ? ['Action'] : [], 'Handle', 'Prefix', 'Database', 'Began', 'Last seen', 'Expires'], sessions.map((s) => [
        ...revocable ? [button('Revoke', () => revoke(user, s.handle))] : [], // first, so that a phone shows it
        code(s.handle), code(s.prefix), s.db, s.began ? time(s.began) : 'before the policy', s.seen ? time(s.seen) : '–', s.expires ? time(s.expires) : 'never']))]
  })
  return [form('row', ({ user }) => find(user), field('User id', 'user', { required: true }), h('button.primary', {}, 'Find sessions')), found]
}

/**
 * The route takes an empty prefix for the preset's own, which is right only for Koa.
 * @param {Framework} f
 */
const hasPresetRoute = (f) => f.prefix !== '' || f.name === 'koa'

/** @param {Framework} f */
function nextStep(f) {
  if (f.users && f.doubt) return `Check them with holdfast sessions detect, because ${f.doubt}.`
  if (f.users && !hasPresetRoute(f)) return 'holdfast sessions detect --apply sets their preset.'
  if (f.users) return 'The preset lets you find and revoke them.'
  if (!f.anonymous) return 'Their values cannot be read: they may be encrypted, compressed or in another format.'
  return 'Log in to the application and reload, so that the user can be located.'
}

/** @param {HTMLElement} offer for the presets, while there is no session policy */
function policies(offer) {
  const list = h('div', {}, loading())

  /** @type {(path: string, values: Record<string, string>) => Promise<string>} */
  const change = (path, values) => post(path, values).then(update).then(() => 'The policies were changed.')

  const update = () => fill(list, async () => {
    /** @type {Policy[]} */
    const all = (await get('policies')).policies
    const none = !all.some((p) => sessionKinds.includes(p.kind))
    fill(offer, async () => none && detected((await get('sessions/detect')).frameworks))
    return all.length ? table('Policies by prefix', ['Prefix', 'Kind', 'Value'], all.map((p) => [code(p.prefix), p.kind, code(p.value)])) : empty('No policy is set')
  })

  /** @type {(f: Framework, touch?: Touch) => void} */
  const usePreset = (f, touch) => ask({
    title: `Use the ${f.name} preset${touch ? ' and the touch policy' : ''}?`, verb: 'Set the policies',
    effect: `Keys under ${f.prefix} are indexed by user, and a late write can no longer undo a logout. No session ends.`
      + (f.guest ? ` The user ${f.guest} counts as a guest.` : '')
      + (touch ? ` With TOUCH ${touch.value}, extending a session rarely needs a write. ${touch.caveat}` : ''),
    async run() {
      const outcome = await change('policies/preset', { name: f.name, prefix: f.prefix, path: f.path, guest: f.guest, shape: f.shape })
      return touch ? change('policies', { prefix: f.prefix, kind: 'touch', value: touch.value }) : outcome
    },
  })

  /** @param {Framework} f */
  const choices = (f) => [button('Use the preset', () => usePreset(f), 'primary'),
    f.touch && may('policy|set') && button('Use it with the touch policy', () => usePreset(f, f.touch))]

  /** @param {Framework[]} frameworks */
  const detected = (frameworks) => frameworks.length ? frameworks.map((f) => h('div.health.info', {},
    h('div', {}, h('strong', {}, `These look like ${f.name} sessions.`),
      h('p', {}, `${count(f.users + f.anonymous + f.unreadable, 'sampled key')} under `, code(f.prefix), `, ${number(f.users)} with a user. `,
        nextStep(f))),
    f.users > 0 && !f.ambiguous && hasPresetRoute(f) && may('policy|preset') && choices(f)))
    : h('div.health.info', {}, h('div', {}, h('strong', {}, 'No session policy is set, and no known framework was found.'),
      h('p', {}, 'Log in to your application and reload, or set the policy "user" below.')))

  /** @param {Record<string, string>} values */
  const set = (values) => ask({
    title: values.value ? 'Set this policy?' : 'Delete this policy?', verb: 'Change the policy',
    effect: `${values.prefix ? `Keys under ${values.prefix}` : 'All keys'} ${values.value ? `get ${values.kind} ${values.value}` : `lose their ${values.kind} policy`}, in all databases.`
      + (values.value && ['lifetime', 'idle', 'cap'].includes(values.kind) ? ' Existing sessions beyond the limit end.' : ''),
    run: () => change('policies', values),
  })
  update()
  return [list, may('policy|set') && form('row', set, field('Prefix', 'prefix', { placeholder: 'sess:' }),
    choice('Kind', 'kind', [...sessionKinds, 'touch', 'evict']), field('Value', 'value', { placeholder: 'empty deletes it' }), h('button.plain', {}, 'Set policy'))]
}
