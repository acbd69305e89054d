// @ts-check
// The page looks up exactly what was entered, and offers what may have been meant.
import { button, h } from './dom.js'
import { otherReadings, shown, typed } from './names.js'

/**
 * Returns a notice with a button for each other name that an entered text may stand for, if there is one.
 * @param {string} text
 * @param {string} verb of the buttons
 * @param {(name: import('./names.js').Name) => unknown} lookUp
 */
export function suggestions(text, verb, lookUp) {
  const others = otherReadings(text)
  return others.length > 0 && h('div.health.brief.info', {},
    h('p', {}, 'This is the answer for ', shown(typed(text)), ', with the blanks, invisible characters or quotes that were entered.'),
    others.map((name) => button([`${verb} `, shown(name)], () => lookUp(name))))
}
