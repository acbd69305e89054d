<?php

namespace App;

use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\Security;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\RedirectResponse;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Authentication\Token\UsernamePasswordToken;
use Symfony\Component\Security\Core\User\InMemoryUser;
use Symfony\Component\Security\Http\Event\SwitchUserEvent;
use Symfony\Component\Security\Http\SecurityEvents;

/** Symfony Security's form login and RedisSessionHandler, from Debian's packages. */
class Kernel extends HttpKernel\Kernel implements EventSubscriberInterface
{
    use MicroKernelTrait;

    public static function getSubscribedEvents(): array
    {
        return [SecurityEvents::SWITCH_USER => 'onSwitchUser'];
    }

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle()];
    }

    public function getProjectDir(): string
    {
        return sys_get_temp_dir();
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', [
            'secret' => 'of the tests',
            'session' => [
                'handler_id' => 'redis://127.0.0.1:' . getenv('REDIS_PORT')
                    . (getenv('KEY_PREFIX') ? '?prefix=' . getenv('KEY_PREFIX') : ''),
            ],
        ]);
        $container->extension('security', [
            'password_hashers' => [InMemoryUser::class => 'plaintext'],
            'providers' => ['users' => ['memory' => ['users' => [
                ['identifier' => '4711', 'password' => 'secret', 'roles' => 'ROLE_USER'],
                ['identifier' => '815', 'password' => 'secret', 'roles' => 'ROLE_USER'],
            ]]]],
            'firewalls' => ['main' => [
                'form_login' => [
                    'check_path' => '/',
                    'username_parameter' => 'user',
                    'password_parameter' => 'password',
                    'default_target_path' => '/say/welcome',
                ],
                'logout' => ['target' => '/say/goodbye'],
                'switch_user' => ['role' => 'ROLE_USER'],
            ]],
        ]);
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('visit', '/')->controller([$this, 'visit']);
        $routes->add('say', '/say/{word}')->controller([$this, 'say']);
        $routes->add('logout', '/logout');
        $routes->add('return', '/return')->controller([$this, 'impersonate'])->defaults(['user' => '_exit']);
        foreach (['page', 'note', 'switch', 'impersonate', 'renew', 'unset'] as $name) {
            $routes->add($name, "/$name")->controller([$this, $name]);
        }
    }

    public function visit(Request $request, Security $security): Response
    {
        $user = $security->getUser();
        if (!$user) {
            return new Response('please log in');
        }
        $this->pause($request);
        $visits = $request->getSession()->get('visits', 0) + 1;
        $request->getSession()->set('visits', $visits);
        return new Response($user->getUserIdentifier() . ' ' . $visits);
    }

    public function page(Request $request, Security $security): Response
    {
        $session = $request->getSession();
        $shown = [$security->getUser()?->getUserIdentifier(), $session->get('cart')];
        return new Response(implode(';', [...$shown, ...$session->getFlashBag()->get('message', [''])]));
    }

    public function note(Request $request): Response
    {
        $session = $request->getSession();
        if ($this->parameter($request, 'way') === 'save') {
            $session->set('visits', 0);
            $session->save();
        }
        $cart = $session->get('cart', '');
        $this->pause($request);
        if ($this->parameter($request, 'name') === 'cart') {
            $session->set('cart', $cart . $this->parameter($request, 'word'));
        } else {
            $session->getFlashBag()->set('message', $this->parameter($request, 'word'));
        }
        return new Response('noted');
    }

    public function switch(Request $request, TokenStorageInterface $tokens): Response
    {
        $user = new InMemoryUser($this->parameter($request, 'user'), 'secret', ['ROLE_USER']);
        $tokens->setToken(new UsernamePasswordToken($user, 'main', $user->getRoles()));
        return new Response('switched');
    }

    /** Redirects to the link that a page would show for the firewall's switch_user. */
    public function impersonate(Request $request): Response
    {
        $query = ['_switch_user' => $this->parameter($request, 'user'), 'slow' => $this->parameter($request, 'slow')];
        return new RedirectResponse('/say/switched?' . http_build_query($query));
    }

    public function onSwitchUser(SwitchUserEvent $event): void
    {
        $this->pause($event->getRequest());
    }

    public function renew(Request $request): Response
    {
        $this->pause($request);
        $request->getSession()->migrate(true);
        return new Response('renewed');
    }

    /** A logout as with invalidate_session: false. */
    public function unset(Request $request, TokenStorageInterface $tokens): Response
    {
        $tokens->setToken(null);
        $request->getSession()->getFlashBag()->set('message', $this->parameter($request, 'word'));
        return new Response('goodbye');
    }

    public function say(string $word): Response
    {
        return new Response($word);
    }

    private function parameter(Request $request, string $name): ?string
    {
        return $request->attributes->get($name) ?? $request->query->get($name) ?? $request->request->get($name);
    }

    private function pause(Request $request): void
    {
        if ($this->parameter($request, 'slow')) {
            file_get_contents(getenv('GATE'));
        }
    }
}
