<?php

namespace App;

use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\StreamedResponse;
use Symfony\Component\HttpKernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;

/** A login with Symfony Security's form. */
class Kernel extends HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle()];
    }

    public function getProjectDir(): string
    {
        return __DIR__;
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->import('settings.yaml');
        if (self::MAJOR_VERSION < 6) {
            $container->extension('security', ['enable_authenticator_manager' => true]);
        }
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('visit', '/')->controller([$this, 'visit']);
        $routes->add('welcome', '/welcome')->controller([$this, 'welcome']);
        $routes->add('logout', '/logout');
        $routes->add('unset', '/unset')->controller([$this, 'unset']);
        $routes->add('act', '/act')->controller([$this, 'act']);
    }

    public function visit(Request $request, TokenStorageInterface $tokens): Response
    {
        $user = $tokens->getToken()?->getUserIdentifier();
        if (!$user) {
            return new Response('please log in');
        }
        $visits = $request->getSession()->get('visits', 0) + 1;
        $request->getSession()->set('visits', $visits);
        return new Response("$user $visits");
    }

    public function welcome(): Response
    {
        return new Response('welcome');
    }

    /** A logout as with invalidate_session: false. */
    public function unset(Request $request, TokenStorageInterface $tokens): Response
    {
        $tokens->setToken(null);
        $request->getSession()->getFlashBag()->set('message', $request->request->get('word'));
        return new Response('goodbye');
    }

    public function act(Request $request): Response
    {
        $text = $this->run($request, 'before');
        if (!$request->query->get('after')) {
            return new Response($text, $request->query->getInt('status'));
        }
        return new StreamedResponse(function () use ($request, $text) {
            echo $text;
            flush();
            echo $this->run($request, 'after');
        }, $request->query->getInt('status'));
    }

    private function run(Request $request, string $parameter): string
    {
        return implode(array_map(fn (string $step) => match ($step) {
            'read' => $request->getSession()->get('note'),
            'write' => $request->getSession()->set('note', $request->getSession()->get('note') . 'x'),
            'cookie' => setcookie('theme', 'dark'),
            'large' => str_repeat('.', 300_000),
            'throw' => throw new \RuntimeException($step),
            'database' => throw new \PDOException($step),
            'redis' => throw new \RedisException($step),
            '' => '',
        }, explode(',', $request->query->get($parameter))));
    }
}
