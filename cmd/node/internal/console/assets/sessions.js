// @ts-check
import { copyWarning, every, fill, get, login, may, whyNot } from './api.js'
import { evidence } from './evidence.js'
import { finder } from './finder.js'
import { sessionHistory } from './history.js'
import { policies } from './policies.js'
import { card, count, h, hint, loading, number } from './dom.js'

/** @param {AbortSignal} signal */
export function sessionsView(signal) {
  const warning = copyWarning()
  if (warning) return [warning]
  const offer = h('div.stack')
  return [offer, ...may('info') ? figures(signal) : [card('Figures', whyNot('info'))],
    card('Find a user', hint('Lists where a user is logged in, and why earlier sessions have ended. Enter the id that your application stores in the session.'),
      ...may('session|list') ? finder() : [whyNot('session|list')]),
    ...evidence(signal),
    card('Policies', hint('A policy is a rule for all keys that begin with a prefix, in all databases.'),
      ...may('policy|list') ? policies(offer) : [whyNot('policy|list')])]
}

const tileTexts = [
  ['sessions', 'Sessions', 'Stored sessions in which somebody is logged in.'],
  ['users', 'Users', 'Different users who have such a session.'],
  ['fences', 'Active fences', 'Recently ended sessions that a slow request cannot bring back.'],
  ['dropped', 'Late writes dropped', 'Saves that came after a logout or a revoke, and would have undone it, since this node started.'],
]

/** @param {AbortSignal} signal */
function figures(signal) {
  const tiles = h('div', {}, loading())
  every(2000, signal, () => fill(tiles, async () => {
    const s = await get('sessions')
    return [h('dl.tiles', {}, tileTexts.map(([field, name, meaning]) =>
      h('div.card', {}, h('dt', {}, name), h('dd', {}, s.counted || s[field] ? number(s[field]) : '–'), h('dd.meaning', {}, meaning)))),
    !s.counted && h('p.muted', {}, 'Sessions are counted only under a session policy, and none is set.'),
    !login.user?.majority && h('p.muted', {}, 'This node reaches no majority, so these figures may be out of date.'),
    s.indexing && h('p.muted', {}, 'Existing keys are being indexed, so these figures are incomplete.'),
    s.unreadable > 0 && h('p.muted', {}, `${count(s.unreadable, 'value')} cannot be read, and a revoke by user may miss them.`)]
  }))
  return [tiles, card('Logins and endings',
    hint('The bars count ended sessions by cause. A session that goes on under a new id has not ended. Shaded periods were not observed, or had no session policy.'),
    h('div.day', {}, sessionHistory(signal)))]
}
