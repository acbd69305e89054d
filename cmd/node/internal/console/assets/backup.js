// @ts-check
// What is known of backups, and the download of one.
import { ask } from './actions.js'
import { bytes, code, h, time } from './dom.js'

/**
 * @typedef {{since: number, until: number, lag: number, error: string}} Archive
 * @typedef {{at: number, bytes: number, name: string, error: string, archive?: Archive | null}} Schedule
 * @typedef {{at: number, bytes: number, user: string, node: string}} Download
 * @typedef {{scheduled: Schedule | null, fromLeader: boolean, unheard: string[], download: Download | null}} Backups
 */

/** @param {Backups} backups */
export const backupFacts = (backups) => [scheduledBackup(backups), archivedLog(backups), lastDownload(backups)]

/** @param {Backups} backups */
function scheduledBackup({ scheduled, unheard }) {
  if (!scheduled && unheard.length) return h('p.muted', {}, `The nodes that answer schedule no backups. Nothing is known of ${unheard.join(', ')}.`)
  if (!scheduled) return h('p.muted', {}, 'No backups are scheduled: see --backup-to.')
  const failure = scheduled.error && ` The last attempt failed: ${scheduled.error}`
  return scheduled.at ? h('p', {}, 'Last scheduled backup: ', time(scheduled.at), `, ${bytes(scheduled.bytes)}, verified.${failure}`)
    : h('p', {}, `No scheduled backup yet.${failure}`)
}

/** @param {Backups} backups */
function archivedLog({ scheduled, fromLeader }) {
  if (!scheduled) return null
  if (!fromLeader) return h('p.muted', {}, 'The state of the log archive is unknown, because no leader reports it.')
  const { archive } = scheduled
  if (!archive) return h('p.muted', {}, 'The log is not archived: see --backup-log-every.')
  const lag = ` The archive is ${Math.round(archive.lag / 1000)} s behind${archive.error ? `: ${archive.error}` : '.'}`
  return archive.since ? h('p', {}, 'Restorable to any moment from ', time(archive.since), ' to ', time(archive.until), `.${lag}`)
    : h('p', {}, `The log archive is waiting for its first backup.${lag}`)
}

/** @param {Backups} backups */
const lastDownload = ({ download }) => download
  ? h('p', {}, 'Last known download: ', time(download.at), `, ${bytes(download.bytes)}, from ${download.node} by user `, code(download.user), '.')
  : h('p.muted', {}, 'No running node knows of a download. The audit trail has each one.')

/**
 * Receives the whole file before the browser saves it, so that the page knows the outcome. Browsers keep a large blob on disk.
 * @param {Response} response
 * @param {() => void} heard
 */
async function receive(response, heard) {
  const [, name] = response.headers.get('Content-Disposition')?.match(/filename="(.+)"/) ?? []
  if (!name) throw new Error('the answer is not the node\'s')
  const progress = new TransformStream({ transform(chunk, out) {
    heard()
    out.enqueue(chunk)
  } })
  return { name, file: await new Response(response.body?.pipeThrough(progress)).blob() }
}

/** @param {{name: string, file: Blob}} backup */
function save({ name, file }) {
  const url = URL.createObjectURL(file)
  h('a', { href: url, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(url), 60_000) // a download that has begun keeps the blob
  return { text: [`The whole backup has arrived, ${bytes(file.size)}. Your browser saves it as `, code(name), '.'] }
}

export const download = () => ask({
  title: 'Download a backup?', verb: 'Download',
  effect: ['You get all keys as an RDB file, unencrypted and with every session. Clients are served meanwhile. Keep this page open until it has arrived.'],
}, {
  name: ['Download a backup'], route: 'backup', options: { timeout: 60_000, read: receive }, done: save, harmless: true,
  lost: 'No file was saved. Try again, at another node if this one is down. If the browser lacks the room for the file, use holdfast backup.',
})
