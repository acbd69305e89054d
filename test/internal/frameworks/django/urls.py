"""A login with Django."""
from django.http import HttpResponse
from django.urls import path


def home(request):
    session = request.session
    if request.method == 'POST':
        session.cycle_key()
        session.update({'user': request.POST['user'], 'visits': 0})
        return HttpResponse('welcome')
    if 'user' not in session:
        return HttpResponse('please log in')
    session['visits'] += 1
    return HttpResponse(f"{session['user']} {session['visits']}")


urlpatterns = [path('', home)]
