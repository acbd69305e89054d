"""Django's session engine for caches, except that a failed read fails the request instead of deleting the cookie.

See docs/guide/frameworks.md#django in Holdfast's source.
"""
from typing import Any

from asgiref.sync import sync_to_async
from django.contrib.sessions.backends import cache
from redis import RedisError


class SessionStore(cache.SessionStore):
    def load(self) -> dict[str, Any]:
        try:
            data = self._cache.get(self.cache_key)
        except RedisError:
            raise
        except Exception:  # The session cannot be unpickled.
            data = None
        if data is None:
            self._session_key = None
            return {}
        return data

    async def aload(self) -> dict[str, Any]:
        return await sync_to_async(self.load)()
