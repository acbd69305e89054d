// @ts-check
// See docs/guide/frameworks.md#better-auth in Holdfast's source.

/**
 * @typedef {object} HookContext What confirmSignOut needs of the context of a hook.
 * @property {string} path
 * @property {(name: string, secret: string) => Promise<string | false | null>} getSignedCookie
 * @property {object} context
 * @property {string} context.secret
 * @property {{ sessionToken: { name: string } }} context.authCookies
 * @property {{ findSession (token: string): Promise<unknown>, deleteSession (token: string): Promise<void> }} context.internalAdapter
 */

/**
 * An `after` hook that fails a sign-out unless the session is gone. Better Auth ignores the errors of its own attempt, so the
 * hook looks for the session, and deletes it if it is still there.
 * @param {HookContext} ctx
 * @returns {Promise<void>}
 */
export async function confirmSignOut (ctx) {
  if (ctx.path !== '/sign-out') return
  const { authCookies, secret, internalAdapter } = ctx.context
  const token = await ctx.getSignedCookie(authCookies.sessionToken.name, secret)
  if (token && await internalAdapter.findSession(token)) await internalAdapter.deleteSession(token)
}
