"""Flask-Session and Flask-Login."""
import os
from urllib.request import urlopen

from flask import Flask, abort, flash, get_flashed_messages, request, session
from flask_login import LoginManager, UserMixin, current_user, login_user, logout_user
from flask_session import Session
from redis import Redis

app = Flask(__name__)
app.config.update(SECRET_KEY='of the tests', SESSION_TYPE='redis', SESSION_REDIS=Redis('127.0.0.1', int(os.environ['REDIS_PORT'])))
if 'KEY_PREFIX' in os.environ:
    app.config.update(SESSION_KEY_PREFIX=os.environ['KEY_PREFIX'])
Session(app)


class User(UserMixin):
    def __init__(self, name):
        self.id = name


LoginManager(app).user_loader(User)


def pause():
    if 'slow' in request.values:
        urlopen(os.environ['GATE']).close()


@app.post('/')
def login():
    if request.form['password'] != 'secret':
        abort(401)
    if request.form.get('way') == 'clear':
        session.clear()
    elif request.form.get('way') == 'regenerate':
        app.session_interface.regenerate(session)
    login_user(User(request.form['user']))
    session['visits'] = 0
    return 'welcome'


@app.get('/')
def visit():
    if not current_user.is_authenticated:
        return 'please log in'
    pause()
    session['visits'] = session.get('visits', 0) + 1
    return f"{current_user.id} {session['visits']}"


@app.get('/page')
def page():
    return ';'.join([current_user.get_id() or '', session.get('cart', ''), *(get_flashed_messages() or [''])[-1:]])


@app.post('/note')
def note():
    pause()
    if request.form['name'] == 'cart':
        session['cart'] = session.get('cart', '') + request.form['word']
    else:
        flash(request.form['word'])
    return 'noted'


@app.post('/switch')
def switch():
    login_user(User(request.form['user']))
    return 'switched'


@app.post('/impersonate')
def impersonate():
    """Flask-Login has no impersonation. Its login keeps the session's id and data."""
    session['original_user_id'] = current_user.id
    pause()
    login_user(User(request.form['user']))
    return 'switched'


@app.post('/return')
def stop_impersonating():
    if 'original_user_id' not in session:
        abort(403)
    pause()
    login_user(User(session.pop('original_user_id')))
    return 'switched'


@app.post('/renew')
def renew():
    pause()
    app.session_interface.regenerate(session)
    return 'renewed'


@app.post('/logout')
def logout():
    if request.form.get('way') == 'clear':
        session.clear()
    else:
        logout_user()
    if request.form.get('word'):
        flash(request.form['word'])
    return 'goodbye'


app.run('127.0.0.1', int(os.environ['PORT']))
