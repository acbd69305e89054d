"""The settings of a login with Django. With $LOCAL_CACHE, its cache stays in its own memory."""
import os
from types import SimpleNamespace

from redis import BlockingConnectionPool

SECRET_KEY = 'of the tests'
ALLOWED_HOSTS = ['127.0.0.1']
ROOT_URLCONF = 'urls'
MIDDLEWARE = ['django.contrib.sessions.middleware.SessionMiddleware']
LOGGING = {
    'version': 1,
    'handlers': {'stderr': {'class': 'logging.StreamHandler'}},
    'loggers': {'django.request': {'handlers': ['stderr']}},
}

AGENT = 'redis://127.0.0.1:6379?socket_timeout=12&timeout=60'
pool = BlockingConnectionPool.from_url(AGENT)
STORE = {'LOCATION': AGENT, 'OPTIONS': {'pool_class': SimpleNamespace(from_url=lambda *_, **__: pool)}}
CACHES = {
    'default': {'BACKEND': 'django.core.cache.backends.locmem.LocMemCache'},
    'sessions': {'BACKEND': 'django.core.cache.backends.redis.RedisCache', **STORE},
}
SESSION_ENGINE = 'django.contrib.sessions.backends.cache'
SESSION_CACHE_ALIAS = 'sessions'

if 'LOCAL_CACHE' not in os.environ:
    CACHES['default'] = {'BACKEND': 'prefix_cache.PrefixCache', 'KEY_PREFIX': 'cache', **STORE}

SESSION_ENGINE = 'strict_sessions'
