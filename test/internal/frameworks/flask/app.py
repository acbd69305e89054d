"""A login with Flask-Session, and a cache with Flask-Caching."""
from flask import Flask, request, session
from flask_caching import Cache
from flask_session import Session
from redis import BlockingConnectionPool, Redis

app = Flask(__name__)

client = Redis.from_pool(BlockingConnectionPool.from_url('redis://127.0.0.1:6379?socket_timeout=12&timeout=60'))
app.config.update(SESSION_TYPE='redis', SESSION_REDIS=client)
Session(app)

cache = Cache(app, config={'CACHE_TYPE': 'RedisCache', 'CACHE_REDIS_HOST': client})


@app.post('/')
def login():
    session.update(user=request.form['user'], visits=0)
    return 'welcome'


@app.get('/')
def visit():
    if 'user' not in session:
        return 'please log in'
    session['visits'] += 1
    return f"{session['user']} {session['visits']}"


@app.post('/logout')
def logout():
    session.clear()
    return 'goodbye'


@app.post('/unset')
def unset():
    del session['user']
    return 'goodbye'


@app.get('/cached')
@cache.cached()
def cached():
    return request.args['word']


@app.get('/clear')
def clear():
    cache.clear()
    return 'cleared'
