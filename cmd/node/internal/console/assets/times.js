// @ts-check
// Times as text, in the browser's time zone.

const hour = 36e5

/**
 * Returns a time, with as much of its date and its zone as tells it from another time.
 * @param {Date} date
 * @param {string} precision second or minute
 */
export function timeText(date, precision) {
  const now = new Date()
  const year = date.getFullYear() === now.getFullYear() ? undefined : 'numeric'
  const day = date.toDateString() === now.toDateString() ? '' : `${date.toLocaleDateString('en', { year, month: 'short', day: 'numeric' })}, `
  const clock = date.toLocaleTimeString('en', { hourCycle: 'h23' }).slice(0, precision === 'minute' ? 5 : 8)
  return day + clock + (isNearClockChange(date) ? ` ${zoneOf(date)}` : '')
}

/**
 * Reports whether the clocks change within an hour of a time. The same clock time then occurs twice, or an hour is skipped.
 * @param {Date} date
 */
const isNearClockChange = (date) => new Date(+date - hour).getTimezoneOffset() !== new Date(+date + hour).getTimezoneOffset()

/** @param {Date} date */
const zoneOf = (date) => new Intl.DateTimeFormat('en', { timeZoneName: 'shortOffset' }).formatToParts(date)
  .find(({ type }) => type === 'timeZoneName')?.value

let today = new Date().toDateString()

/** Rewrites the times on the page once the day has changed, because one without a date means today. */
export function redateTimes() {
  if (today === new Date().toDateString()) return
  today = new Date().toDateString()
  for (const element of document.querySelectorAll('time')) {
    element.textContent = timeText(new Date(element.dateTime), element.dataset.precision ?? 'second')
  }
}
