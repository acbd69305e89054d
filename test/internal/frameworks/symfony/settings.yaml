framework:
    secret: of the tests
    router:
        utf8: true
    session:
        handler_id: '%env(SESSION_URL)%'
        storage_factory_id: session.storage.factory.native

services:
    _defaults:
        autoconfigure: true
        autowire: true
    App\SessionStore: ~ # Symfony's skeleton registers each class in src/.
    session.handler: { class: App\SessionStore, arguments: ['%env(SESSION_URL)%'] }

security:
    password_hashers:
        Symfony\Component\Security\Core\User\InMemoryUser: plaintext
    providers:
        users:
            memory:
                users:
                    ada: { password: secret, roles: ROLE_USER }
    firewalls:
        main:
            form_login:
                check_path: /
                username_parameter: user
                password_parameter: password
                default_target_path: /welcome
            logout: ~
