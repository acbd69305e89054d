"""django.contrib.auth, with sessions in the cache: Django's own backend, or with $JSON django-redis and its JSON serializer."""
import os
from urllib.request import urlopen

import django
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpResponse, HttpResponseForbidden
from django.urls import path
from django.utils.module_loading import import_string


def become(request, user):
    """Logs in without a new id."""
    request.session[auth.SESSION_KEY] = str(user.pk)
    request.session[auth.BACKEND_SESSION_KEY] = settings.AUTHENTICATION_BACKENDS[0]
    request.session[auth.HASH_SESSION_KEY] = user.get_session_auth_hash()


def home(request):
    if request.method == 'POST':
        log_in = become if request.POST.get('way') == 'keep' else auth.login
        log_in(request, auth.authenticate(username=request.POST['user'], password=request.POST['password']))
        return HttpResponse('welcome')
    if not request.user.is_authenticated:
        return HttpResponse('please log in')
    if 'slow' in request.GET:
        urlopen(os.environ['GATE']).close()
    request.session['visits'] = request.session.get('visits', 0) + 1
    return HttpResponse(f"{request.user.pk} {request.session['visits']}")


def page(request):
    return HttpResponse(f"{request.user.pk or ''};{request.session.get('cart', '')};{request.session.pop('message', '')}")


def note(request):
    if request.POST.get('way') in ('create', 'save', 'cycle_key'):
        getattr(request.session, request.POST['way'])()
    name = request.POST['name']
    before = request.session.get(name, '')
    if 'slow' in request.POST:
        urlopen(os.environ['GATE']).close()
    request.session[name] = (before if name == 'cart' else '') + request.POST['word']
    return HttpResponse('noted')


def switch(request):
    become(request, auth.get_user_model().objects.get(pk=request.POST['user']))
    return HttpResponse('switched')


def load_and_pause(request):
    if request.user.is_authenticated and 'slow' in request.POST:
        urlopen(os.environ['GATE']).close()


def hijack(request, view):
    """Calls a view of django-hijack. Its login empties the session and takes a new id, and hijack_history lists the earlier users."""
    load_and_pause(request)
    if not request.user.is_authenticated:
        return HttpResponseForbidden()
    request.POST = {'user_pk': request.POST.get('user')}
    request.csrf_processing_done = True  # the tests post without loading a form
    import_string('hijack.views.' + view).as_view()(request)  # the module needs the settings
    return HttpResponse('switched')


def renew(request):
    load_and_pause(request)
    request.session.cycle_key()
    return HttpResponse('renewed')


def logout(request):
    if request.POST.get('way') == 'unset':
        request.session.pop(auth.SESSION_KEY, None)
    else:
        auth.logout(request)
    if request.POST.get('word'):
        request.session['message'] = request.POST['word']
    return HttpResponse('goodbye')


urlpatterns = [path('', home), path('page', page), path('note', note), path('switch', switch), path('logout', logout),
               path('impersonate', hijack, {'view': 'AcquireUserView'}), path('return', hijack, {'view': 'ReleaseUserView'}),
               path('renew', renew)]

cache = {'BACKEND': 'django.core.cache.backends.redis.RedisCache', 'LOCATION': 'redis://127.0.0.1:' + os.environ['REDIS_PORT']}
if 'JSON' in os.environ:
    cache.update(BACKEND='django_redis.cache.RedisCache', KEY_PREFIX='shop',
                 OPTIONS={'SERIALIZER': 'django_redis.serializers.json.JSONSerializer'})
if 'KEY_PREFIX' in os.environ:
    cache.update(KEY_PREFIX=os.environ['KEY_PREFIX'])

settings.configure(
    SECRET_KEY='of the tests',
    ALLOWED_HOSTS=['127.0.0.1'],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=['django.contrib.auth', 'django.contrib.contenttypes', 'hijack'],
    MIDDLEWARE=['django.contrib.sessions.middleware.SessionMiddleware', 'django.contrib.auth.middleware.AuthenticationMiddleware'],
    DATABASES={'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': os.environ['TMPDIR'] + '/users.db'}},
    PASSWORD_HASHERS=['django.contrib.auth.hashers.MD5PasswordHasher'],
    CACHES={'default': cache},
    SESSION_ENGINE='django.contrib.sessions.backends.cache',
)
django.setup()
call_command('migrate', verbosity=0)
for pk in 4711, 815:
    auth.get_user_model().objects.create_user(str(pk), password='secret', pk=pk, is_superuser=pk == 4711)
call_command('runserver', '--noreload', os.environ['PORT'])
