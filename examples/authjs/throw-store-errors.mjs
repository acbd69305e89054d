// @ts-check
// See docs/guide/frameworks.md#authjs in Holdfast's source.

/**
 * Returns a function for the option `logger.error` that fails a request whose session the adapter could not load or delete.
 *
 * Auth.js reports an exception in the application's callbacks under the same types. Only one of the adapter has been logged
 * before, as an AdapterError with the same cause.
 * @param {(error: Error) => void} log gets every error
 * @returns {(error: Error & { type?: string }) => void}
 */
export function throwStoreErrors (log) {
  /** @type {WeakSet<Error>} */
  const ofAdapter = new WeakSet()
  return (error) => {
    log(error)
    const cause = /** @type {{ err?: Error } | undefined} */ (error.cause)?.err
    if (!cause) return
    if (error.type === 'AdapterError') ofAdapter.add(cause)
    const isIgnored = error.type === 'SessionTokenError' || error.type === 'SignOutError'
    if (isIgnored && ofAdapter.has(cause)) throw error
  }
}
