<?php

// Laravel's session guard and Redis session driver, from Debian's packages. Under /admin, the same routes use the
// guard admin.

use Illuminate\Auth\GenericUser;
use Illuminate\Contracts;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Foundation;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php';
require __DIR__ . '/AppServiceProvider.php';

$_ENV['APP_CONFIG_CACHE'] = __DIR__ . '/config.php';
$_ENV['APP_PACKAGES_CACHE'] = 'packages.php';
$_ENV['APP_SERVICES_CACHE'] = 'services.php';
$app = new Foundation\Application(sys_get_temp_dir());
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->instance('request', $request = Request::capture());
$kernel = $app->make(Foundation\Http\Kernel::class);
$kernel->bootstrap();

Auth::provider('anybody', fn () => new class implements Contracts\Auth\UserProvider {
    public function retrieveById($id)
    {
        return new GenericUser(['id' => (int) $id, 'password' => 'secret', 'remember_token' => null]);
    }

    public function retrieveByCredentials(array $credentials)
    {
        return $this->retrieveById($credentials['user']);
    }

    public function validateCredentials(Authenticatable $user, array $credentials)
    {
        return $credentials['password'] === 'secret';
    }

    public function rehashPasswordIfRequired(Authenticatable $user, array $credentials, bool $force = false)
    {
    }

    public function retrieveByToken($id, $token)
    {
        return null;
    }

    public function updateRememberToken(Authenticatable $user, $token)
    {
    }
});

$isAdmin = $request->segment(1) === 'admin';
Auth::shouldUse($isAdmin ? 'admin' : 'web');

Route::prefix($isAdmin ? 'admin' : '')->middleware([
    Illuminate\Cookie\Middleware\EncryptCookies::class,
    Illuminate\Session\Middleware\StartSession::class,
])->group(function () use ($request) {
    $pause = fn () => $request->has('slow') && file_get_contents(getenv('GATE'));
    Route::post('/', function (Request $request) {
        if ($request->input('way') === 'keep') {
            $request->session()->put(Auth::getName(), (int) $request->input('user'));
            return 'welcome';
        }
        abort_unless(Auth::attempt($request->only('user', 'password')), 401);
        $request->session()->regenerate();
        return 'welcome';
    });
    Route::get('/', function (Request $request) use ($pause) {
        if (Auth::guest()) {
            return 'please log in';
        }
        $pause();
        return Auth::id() . ' ' . $request->session()->increment('visits');
    });
    Route::get('/page', function (Request $request) {
        return Auth::id() . ';' . $request->session()->get('cart') . ';' . $request->session()->pull('message');
    });
    Route::post('/note', function (Request $request) use ($pause) {
        $pause();
        $name = $request->input('name');
        $before = $name === 'cart' ? $request->session()->get($name) : '';
        $request->session()->put($name, $before . $request->input('word'));
        return 'noted';
    });
    Route::post('/switch', function (Request $request) {
        $request->session()->put(Auth::getName(), (int) $request->input('user'));
        return 'switched';
    });
    // The entries are those of lab404/laravel-impersonate. As there, the guard's login takes a new id and keeps the data.
    Route::post('/impersonate', function (Request $request) use ($pause) {
        abort_if(Auth::guest(), 403);
        $pause();
        session(['impersonated_by' => Auth::id(), 'impersonator_guard' => 'web', 'impersonator_guard_using' => null]);
        Auth::loginUsingId($request->input('user'));
        return 'switched';
    });
    Route::post('/return', function () use ($pause) {
        abort_unless(session()->has('impersonated_by'), 403);
        $pause();
        Auth::loginUsingId(session('impersonated_by'));
        session()->forget(['impersonated_by', 'impersonator_guard', 'impersonator_guard_using']);
        return 'switched';
    });
    Route::post('/renew', function () use ($pause) {
        $pause();
        session()->migrate(true);
        return 'renewed';
    });
    Route::post('/logout', function (Request $request) {
        Auth::logout();
        if ($request->input('way') === 'clear') {
            $request->session()->flush();
        } elseif ($request->input('way') !== 'unset') {
            $request->session()->invalidate();
            $request->session()->regenerateToken();
        }
        $request->session()->put('message', $request->input('word'));
        return 'goodbye';
    });
});

$kernel->terminate($request, $kernel->handle($request)->send());
