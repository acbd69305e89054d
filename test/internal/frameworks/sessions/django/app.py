"""django.contrib.auth, with sessions in the cache."""
import os
from urllib.request import urlopen

import django
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpResponse
from django.urls import path


def home(request):
    if request.method == 'POST':
        auth.login(request, auth.authenticate(username=request.POST['user'], password=request.POST['password']))
        return HttpResponse('welcome')
    if not request.user.is_authenticated:
        return HttpResponse('please log in')
    if 'slow' in request.GET:
        urlopen(os.environ['GATE']).close()
    request.session['visits'] = request.session.get('visits', 0) + 1
    return HttpResponse(f"{request.user.pk} {request.session['visits']}")


def logout(request):
    auth.logout(request)
    return HttpResponse('goodbye')


urlpatterns = [path('', home), path('logout', logout)]

settings.configure(
    SECRET_KEY='of the tests',
    ALLOWED_HOSTS=['127.0.0.1'],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=['django.contrib.auth', 'django.contrib.contenttypes'],
    MIDDLEWARE=['django.contrib.sessions.middleware.SessionMiddleware', 'django.contrib.auth.middleware.AuthenticationMiddleware'],
    DATABASES={'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': os.environ['TMPDIR'] + '/users.db'}},
    PASSWORD_HASHERS=['django.contrib.auth.hashers.MD5PasswordHasher'],
    CACHES={'default': {
        'BACKEND': 'django.core.cache.backends.redis.RedisCache' if django.VERSION >= (4, 0) else 'django_redis.cache.RedisCache',
        'LOCATION': 'redis://127.0.0.1:' + os.environ['REDIS_PORT'],
    }},
    SESSION_ENGINE='django.contrib.sessions.backends.cache',
)
django.setup()
call_command('migrate', verbosity=0)
for pk in 4711, 815:
    auth.get_user_model().objects.create_user(str(pk), password='secret', pk=pk)
call_command('runserver', '--noreload', os.environ['PORT'])
