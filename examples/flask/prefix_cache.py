"""Flask-Caching's backend for Redis, except that clear() finds its keys with SCAN instead of KEYS.

See docs/guide/frameworks.md#flask in Holdfast's source.
"""
from itertools import islice

from flask_caching.backends import RedisCache


class PrefixCache(RedisCache):
    def clear(self) -> bool:
        deleted = 0
        keys = self._write_client.scan_iter(f'{self._get_prefix()}*', count=1000)
        while batch := list(islice(keys, 1000)):
            deleted += self._write_client.delete(*batch)
        return deleted > 0
