"""Django's cache backend for Redis, except that clear() deletes the keys under KEY_PREFIX instead of calling FLUSHDB.

See docs/guide/frameworks.md#django in Holdfast's source.
"""
from itertools import islice

from django.core.cache.backends.redis import RedisCache


class PrefixCache(RedisCache):
    def clear(self) -> bool:
        client = self._cache.get_client(write=True)
        keys = client.scan_iter(f'{self.key_prefix}:*', count=1000)
        while batch := list(islice(keys, 1000)):
            client.delete(*batch)
        return True
