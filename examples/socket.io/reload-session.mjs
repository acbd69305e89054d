// @ts-check
// See docs/guide/frameworks.md#socketio in Holdfast's source.

/**
 * @typedef {object} SessionRequest What express-session adds to the request of a handshake.
 * @property {{ cookie: { toJSON (): object } }} [session]
 * @property {string} sessionID
 * @property {object} sessionStore
 * @property {(id: string, done: (error: unknown, data?: object | null) => void) => void} sessionStore.get
 * @property {(request: object, data: object) => void} sessionStore.createSession
 */

/**
 * @typedef {object} Socket What reloadSession needs of a socket.
 * @property {object} request
 * @property {{ close (): unknown }} conn
 * @property {(middleware: (event: unknown, next: () => void) => void) => unknown} use
 */

/**
 * Reloads a socket's session before each event. It closes the connection if the session has ended or the store fails, and the
 * client then reconnects. A guest whose session was never stored continues with an empty one.
 * @param {Socket} socket
 * @returns {void}
 */
export function reloadSession (socket) {
  const request = /** @type {SessionRequest} */ (socket.request)
  let wasStored = Object.keys(request.session ?? {}).some((name) => name !== 'cookie')
  socket.use((event, next) => {
    if (!request.session) return socket.conn.close() // A handler has destroyed the session.
    const cookie = request.session.cookie.toJSON()
    request.sessionStore.get(request.sessionID, (error, data) => {
      const hasEnded = wasStored && !data
      if (error || hasEnded) return socket.conn.close()
      wasStored = Boolean(data)
      request.sessionStore.createSession(request, data ?? { cookie })
      next()
    })
  })
}
