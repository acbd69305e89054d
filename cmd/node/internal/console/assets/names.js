// @ts-check
// User ids, keys and prefixes. They are any bytes, so the page keeps them apart from the text that stands for them.
import { h } from './dom.js'

/** @typedef {{encoded: string}} Name its bytes, percent-encoded with capital letters */
/** @typedef {Record<string, string | Name>} Values the parameters of a request */

/**
 * Returns the name that is exactly this text.
 * @type {(text: string) => Name}
 */
export const typed = (text) => ({ encoded: encodeURIComponent(text.toWellFormed()) })

/**
 * Returns the name in a field of the node's answer. Where its text is not the name itself, the field `exact` has the bytes.
 * @type {(answer: Record<string, any>, field: string) => Name}
 */
export const nameIn = (answer, field) => answer.exact?.[field] ? { encoded: answer.exact[field] } : typed(answer[field])

/**
 * Returns parameters as a query or a form's body.
 * @param {Values} values
 */
export const encode = (values) => Object.entries(values)
  .map(([field, value]) => `${field}=${(typeof value === 'string' ? typed(value) : value).encoded}`).join('&')

/** Matches what may be one character in a percent-encoded name, or else one byte. */
const character = /%[CD].%[89AB].|%E.(?:%[89AB].){2}|%F.(?:%[89AB].){3}|%..|./g

const invisible = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u

/** @type {Record<string, string>} */
const escapes = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '"': '\\"', '\\': '\\\\' }

/**
 * Returns percent-encoded bytes as text, or null if they are not UTF-8.
 * @param {string} encoded
 */
function decode(encoded) {
  try {
    return decodeURIComponent(encoded)
  } catch {
    return null
  }
}

/**
 * Returns one percent-encoded character as it stands between quotes. The escapes are those of the tools' output.
 * @param {string} encoded
 */
function escape(encoded) {
  const text = decode(encoded)
  if (text === null) return encoded.toLowerCase().replaceAll('%', '\\x')
  if (text in escapes) return escapes[text]
  if (!invisible.test(text)) return text
  const point = text.codePointAt(0) ?? 0
  const [letter, digits] = point < 0x80 ? ['x', 2] : point < 0x10000 ? ['u', 4] : ['U', 8]
  return `\\${letter}${point.toString(16).padStart(digits, '0')}`
}

/**
 * Returns a name as text. It is quoted if a reader could otherwise miss a part of it, or take it for another name.
 * @param {Name} name
 */
export function textOf({ encoded }) {
  const text = decode(encoded)
  const isPlain = text && !invisible.test(text) && text === text.trim() && !text.startsWith('"')
  return isPlain ? text : `"${encoded.replace(character, escape)}"`
}

/**
 * Returns a name as an element, which the style sheet isolates from the direction of the text around it.
 * @param {Name} name
 */
export const shown = (name) => h('code', {}, textOf(name))

/** @type {(answer: Record<string, any>, field: string) => HTMLElement} */
export const shownIn = (answer, field) => shown(nameIn(answer, field))

/**
 * Returns the name that a quoted text stands for, or null if it is not such a text.
 * @param {string} text
 * @returns {Name | null}
 */
function unquote(text) {
  const parts = text.slice(1, -1).match(/\\x[\da-f]{2}|\\u[\da-f]{4}|\\U00(?:0[\da-f]|10)[\da-f]{4}|\\.?|./gsu) ?? []
  const encoded = parts.map((part) => {
    if (!part.startsWith('\\')) return typed(part).encoded
    if (part.length === 4) return `%${part.slice(2).toUpperCase()}`
    if (part.length > 4) return typed(String.fromCodePoint(parseInt(part.slice(2), 16))).encoded
    const plain = Object.keys(escapes).find((one) => escapes[one] === part)
    return plain && typed(plain).encoded
  })
  const isQuoted = text.length > 2 && text.startsWith('"') && text.endsWith('"')
  return isQuoted && encoded.every(Boolean) ? { encoded: encoded.join('') } : null
}

const blankEnds = /^[\p{C}\p{Z}]+|[\p{C}\p{Z}]+$/gu

/**
 * Returns the other names that somebody who has entered a text may mean: without what is invisible at its ends, and the name
 * that it stands for if it was copied with its quotes. That is also the way to enter a name that no keyboard can type.
 * @param {string} text
 */
export function otherReadings(text) {
  const trimmed = text.replace(blankEnds, '')
  return [trimmed !== text && trimmed !== '' && typed(trimmed), unquote(trimmed)].filter((name) => !!name)
}
