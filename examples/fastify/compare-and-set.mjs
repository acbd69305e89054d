// @ts-check
// See docs/guide/frameworks.md#fastify in Holdfast's source.

// Saves the session in ARGV[3], with the options in the further arguments, if the stored one has the generation in ARGV[2].
// Without metadata, its generation is the id in ARGV[1]. cjson refuses half a surrogate pair, which JSON.stringify writes for a
// string that was cut inside an emoji, so the script changes those escapes in the copy that it decodes.
const script = String.raw`
local stored = redis.call('GET', KEYS[1])
if not stored then return 0 end
local decodable = string.gsub(stored, '\\ud', '\\u0')
local metadata = cjson.decode(decodable).__fastifySessionMetadata
if (metadata and metadata.generation or ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('SET', KEYS[1], unpack(ARGV, 3))
return 1`

/**
 * @typedef {object} Internals What the new method needs of connect-redis's RedisStore.
 * @property {{ eval (script: string, options: { keys: string[], arguments: string[] }): Promise<unknown> }} client
 * @property {string} prefix
 * @property {boolean} disableTTL
 * @property {(session: object) => number} getTTL
 */

/** @typedef {(id: string, generation: string, session: object, done: (error?: Error) => void) => void} CompareAndSet */

/**
 * Gives a RedisStore of connect-redis the method that `@fastify/session` needs from 11.2 on. The sessions must be JSON.
 * @template {object} Store
 * @param {Store} store
 * @returns {Store & { compareAndSet: CompareAndSet }}
 */
export function withCompareAndSet (store) {
  const redis = /** @type {Internals} */ (store)

  /** @type {CompareAndSet} */
  function compareAndSet (id, generation, session, done) {
    const expiry = redis.disableTTL ? [] : ['EX', String(Math.max(1, redis.getTTL(session)))]
    const changed = () => Object.assign(new Error('the session has ended or changed'), { code: 'ENOENT' })
    redis.client.eval(script, { keys: [redis.prefix + id], arguments: [id, generation, JSON.stringify(session), ...expiry] })
      .then((saved) => done(saved ? undefined : changed()), done)
  }

  return Object.assign(store, { compareAndSet })
}
