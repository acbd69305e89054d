"""A login with Django. With $ASYNC, an asynchronous view loads the session."""
import os

from asgiref.sync import sync_to_async
from django.contrib.auth import SESSION_KEY
from django.core.cache import cache
from django.db import DatabaseError
from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path
from redis import RedisError


def home(request):
    session = request.session
    if request.method == 'POST':
        session.cycle_key()
        session.update({SESSION_KEY: request.POST['user'], 'visits': 0})
        return HttpResponse('welcome')
    if SESSION_KEY not in session:
        return HttpResponse('please log in')
    session['visits'] += 1
    return HttpResponse(f"{session[SESSION_KEY]} {session['visits']}")


async def async_home(request):
    await request.session.aget(SESSION_KEY)
    return await sync_to_async(home)(request)


def logout(request):
    request.session.flush()
    return HttpResponse('goodbye')


def unset(request):
    del request.session[SESSION_KEY]
    return HttpResponse('goodbye')


def cached(request):
    return HttpResponse(cache.get_or_set('word', request.GET['word']))


def clear(request):
    cache.clear()
    return HttpResponse('cleared')


def act(request):
    def run(steps):
        return ''.join(step(request, name) for name in steps.split(','))

    def stream():
        yield text
        yield run(request.GET['after'])

    text = run(request.GET['before'])
    response = StreamingHttpResponse(stream()) if request.GET['after'] else HttpResponse(text)
    response.status_code = int(request.GET['status'])
    if 'cookie' in request.GET['before']:
        response.set_cookie('theme', 'dark')
    return response


def step(request, name):
    match name:
        case 'read':
            return request.session.get('note', '')
        case 'write':
            request.session['note'] = request.session.get('note', '') + 'x'
        case 'large':
            return '.' * 300_000
        case 'throw':
            raise RuntimeError(name)
        case 'database':
            raise DatabaseError(name)
        case 'redis':
            raise RedisError(name)
    return ''


urlpatterns = [path(view.__name__, view) for view in (logout, unset, cached, clear, act)]
urlpatterns.append(path('', async_home if 'ASYNC' in os.environ else home))
