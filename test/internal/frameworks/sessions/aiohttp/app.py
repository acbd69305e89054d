"""aiohttp-session, with a login of the application's own or, with $SECURITY, that of aiohttp-security."""
import os

import aiohttp_session
from aiohttp import ClientSession, web
from aiohttp_security import SessionIdentityPolicy
from aiohttp_session import get_session, new_session
from aiohttp_session.redis_storage import RedisStorage
from redis.asyncio import BlockingConnectionPool, Redis

# The policy only wraps one entry of the session, and ignores the response that it is given.
identity = SessionIdentityPolicy() if 'SECURITY' in os.environ else None
routes = web.RouteTableDef()


class PrefixedStorage(RedisStorage):
    """Changes only the keys' prefix. The option cookie_name would also rename the cookie, whose name cannot have a colon."""

    @property
    def cookie_name(self) -> str:
        return os.environ['KEY_PREFIX']


async def current_user(request: web.Request) -> str:
    if identity:
        return await identity.identify(request) or ''
    return (await get_session(request)).get('user_id', '')


async def set_user(request: web.Request, user: str) -> None:
    if identity:
        await identity.remember(request, web.Response(), user)
    else:
        (await get_session(request))['user_id'] = user


async def unset_user(request: web.Request) -> None:
    if identity:
        await identity.forget(request, web.Response())
    else:
        (await get_session(request)).pop('user_id', None)


async def pause() -> None:
    async with ClientSession() as client, client.get(os.environ['GATE']) as response:
        await response.read()


@routes.post('/')
async def login(request: web.Request) -> web.Response:
    form = await request.post()
    if form['password'] != 'secret':
        raise web.HTTPUnauthorized()
    session = await (get_session(request) if form.get('way') in ('keep', 'clear') else new_session(request))
    if form.get('way') == 'clear':
        session.invalidate()
    await set_user(request, str(form['user']))
    session['visits'] = 0
    return web.Response(text='welcome')


@routes.get('/')
async def visit(request: web.Request) -> web.Response:
    session, user = await get_session(request), await current_user(request)
    if not user:
        return web.Response(text='please log in')
    if 'slow' in request.query:
        await pause()
    session['visits'] = session.get('visits', 0) + 1
    return web.Response(text=f"{user} {session['visits']}")


@routes.get('/page')
async def page(request: web.Request) -> web.Response:
    session = await get_session(request)
    return web.Response(text=';'.join([await current_user(request), session.get('cart', ''), session.pop('message', '')]))


@routes.post('/note')
async def note(request: web.Request) -> web.Response:
    session, form = await get_session(request), await request.post()
    if 'slow' in form:
        await pause()
    if form['name'] == 'cart':
        session['cart'] = session.get('cart', '') + form['word']
    else:
        session['message'] = form['word']
    return web.Response(text='noted')


@routes.post('/switch')
async def switch(request: web.Request) -> web.Response:
    await set_user(request, str((await request.post())['user']))
    return web.Response(text='switched')


@routes.post('/impersonate')
async def impersonate(request: web.Request) -> web.Response:
    """Neither library has impersonation, so the application replaces the user under the same id."""
    session, form = await get_session(request), await request.post()
    if 'slow' in form:
        await pause()
    session['original_user_id'] = await current_user(request)
    await set_user(request, str(form['user']))
    return web.Response(text='switched')


@routes.post('/return')
async def stop_impersonating(request: web.Request) -> web.Response:
    session = await get_session(request)
    if 'original_user_id' not in session:
        raise web.HTTPForbidden()
    if 'slow' in await request.post():
        await pause()
    await set_user(request, session.pop('original_user_id'))
    return web.Response(text='switched')


@routes.post('/logout')
async def logout(request: web.Request) -> web.Response:
    session, form = await get_session(request), await request.post()
    if form.get('way') == 'unset':
        await unset_user(request)
    else:
        session.invalidate()  # The library deletes no key: it saves {} and deletes the cookie.
    if form.get('word'):
        session['message'] = form['word']
    return web.Response(text='goodbye')


app = web.Application()
app.add_routes(routes)
url = f"redis://127.0.0.1:{os.environ['REDIS_PORT']}"
pool = BlockingConnectionPool.from_url(url, socket_timeout=12, timeout=60)
storage = RedisStorage(Redis.from_pool(pool))
if 'KEY_PREFIX' in os.environ:
    storage = PrefixedStorage(Redis.from_pool(pool))
aiohttp_session.setup(app, storage)
web.run_app(app, host='127.0.0.1', port=int(os.environ['PORT']), print=None)
