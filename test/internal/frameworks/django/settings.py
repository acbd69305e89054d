"""The settings of a login with Django."""
import django

SECRET_KEY = 'of the tests'
DEBUG = True
ROOT_URLCONF = 'urls'
MIDDLEWARE = ['django.contrib.sessions.middleware.SessionMiddleware']

CACHES = {
    'default': {
        'BACKEND': 'django.core.cache.backends.redis.RedisCache',
        'LOCATION': 'redis://127.0.0.1:6379?socket_timeout=12',
    },
}
SESSION_ENGINE = 'django.contrib.sessions.backends.cache'

if django.VERSION < (4, 0):  # It has no backend for Redis of its own.
    CACHES['default']['BACKEND'] = 'django_redis.cache.RedisCache'
