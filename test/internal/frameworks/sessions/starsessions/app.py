"""starsessions on Starlette, for which there is no preset."""
import asyncio
import os
from urllib.parse import parse_qsl
from urllib.request import urlopen

import uvicorn
from redis.asyncio import Redis
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.routing import Route
from starsessions import SessionAutoloadMiddleware, SessionMiddleware, get_session_handler, regenerate_session_id
from starsessions.stores.redis import RedisStore


async def read_form(request: Request) -> dict[str, str]:
    return dict(parse_qsl((await request.body()).decode()))


async def pause() -> None:
    await asyncio.to_thread(lambda: urlopen(os.environ['GATE']).close())


async def login(request: Request) -> PlainTextResponse:
    form = await read_form(request)
    if form['password'] != 'secret':
        return PlainTextResponse('wrong password', 401)
    if form.get('way') == 'clear':
        request.session.clear()
    elif form.get('way') != 'keep':
        regenerate_session_id(request)
    request.session.update(user_id=int(form['user']), visits=0)
    return PlainTextResponse('welcome')


async def visit(request: Request) -> PlainTextResponse:
    session = request.session
    if 'user_id' not in session:
        return PlainTextResponse('please log in')
    if 'slow' in request.query_params:
        await pause()
    session['visits'] = session.get('visits', 0) + 1
    return PlainTextResponse(f"{session['user_id']} {session['visits']}")


async def page(request: Request) -> PlainTextResponse:
    session = request.session
    return PlainTextResponse(f"{session.get('user_id', '')};{session.get('cart', '')};{session.pop('message', '')}")


async def note(request: Request) -> PlainTextResponse:
    session, form = request.session, await read_form(request)
    if 'slow' in form:
        await pause()
    if form['name'] == 'cart':
        session['cart'] = session.get('cart', '') + form['word']
    else:
        session['message'] = form['word']
    return PlainTextResponse('noted')


async def switch(request: Request) -> PlainTextResponse:
    request.session['user_id'] = int((await read_form(request))['user'])
    return PlainTextResponse('switched')


async def logout(request: Request) -> PlainTextResponse:
    form = await read_form(request)
    if form.get('way') == 'unset':
        request.session.pop('user_id', None)
    else:
        request.session.clear()  # The library deletes a session that is empty at the end of its request.
    if form.get('way') == 'regenerate':
        await get_session_handler(request).destroy()  # A new id alone would leave the login under the old one.
        regenerate_session_id(request)
    if 'word' in form:
        request.session['message'] = form['word']
    return PlainTextResponse('goodbye')


store = RedisStore(connection=Redis.from_url(f"redis://127.0.0.1:{os.environ['REDIS_PORT']}", socket_timeout=12))
app = Starlette(
    routes=[
        Route('/', visit),
        Route('/page', page),
        Route('/', login, methods=['POST']),
        Route('/note', note, methods=['POST']),
        Route('/switch', switch, methods=['POST']),
        Route('/logout', logout, methods=['POST']),
    ],
    middleware=[Middleware(SessionMiddleware, store=store, cookie_https_only=False), Middleware(SessionAutoloadMiddleware)],
)
uvicorn.run(app, host='127.0.0.1', port=int(os.environ['PORT']), log_level='warning')
