"""Uses up a rate limit of the package limits, resets its storage, and tries again. The arguments are a URL and a key prefix."""
import sys

from limits import parse, storage, strategies

store = storage.RedisStorage(sys.argv[1], key_prefix=sys.argv[2])
limiter = strategies.FixedWindowRateLimiter(store)
limit = parse('1/day')
print(limiter.hit(limit, 'ada'), limiter.hit(limit, 'ada'), store.reset(), limiter.hit(limit, 'ada'))
