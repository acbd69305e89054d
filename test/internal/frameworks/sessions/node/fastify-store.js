// connect-redis with the method that @fastify/session needs from 11.2 on.
import { RedisStore } from 'connect-redis'

const script = `
local stored = redis.call('GET', KEYS[1])
if not stored then return 0 end
local metadata = cjson.decode(stored).__fastifySessionMetadata
if (metadata and metadata.generation or ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('SET', KEYS[1], ARGV[3], 'EX', ARGV[4])
return 1`

export class FastifyStore extends RedisStore {
  compareAndSet (id, generation, session, done) {
    const ttl = String(Math.max(1, this.getTTL(session)))
    const changed = Object.assign(new Error('the session has ended or changed'), { code: 'ENOENT' })
    this.client.eval(script, { keys: [this.prefix + id], arguments: [id, generation, JSON.stringify(session), ttl] })
      .then((saved) => done(saved ? null : changed), done)
  }
}
