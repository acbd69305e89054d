from itertools import islice

from asgiref.sync import sync_to_async
from django.contrib.sessions.backends import cache
from django.core.cache.backends.redis import RedisCache
from redis import RedisError


class SessionStore(cache.SessionStore):
    def load(self):
        try:
            data = self._cache.get(self.cache_key)
        except RedisError:
            raise
        except Exception:  # The session cannot be unpickled.
            data = None
        if data is None:
            self._session_key = None
        return data or {}

    async def aload(self):
        return await sync_to_async(self.load)()


class PrefixCache(RedisCache):
    def clear(self):
        client = self._cache.get_client(write=True)
        keys = client.scan_iter(f'{self.key_prefix}:*', count=1000)
        while batch := list(islice(keys, 1000)):
            client.delete(*batch)
