package app;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.security.Principal;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.GrantedAuthority;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.access.intercept.AuthorizationFilter;
import org.springframework.security.web.authentication.logout.SecurityContextLogoutHandler;
import org.springframework.security.web.authentication.switchuser.SwitchUserFilter;
import org.springframework.security.web.context.HttpSessionSecurityContextRepository;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/** A login with Spring Boot: Spring Security's form login, and Spring Session. */
@SpringBootApplication
@Import(holdfast.KeepCookie.class)
@RestController
public class App {
    public static void main(String[] args) {
        SpringApplication.run(App.class, args);
    }

    /** A principal of the application's own, which has no field named username. */
    record Customer(String email) implements UserDetails {
        @Override
        public String getUsername() {
            return email;
        }

        @Override
        public String getPassword() {
            return "{noop}secret";
        }

        @Override
        public Collection<GrantedAuthority> getAuthorities() {
            return List.of();
        }
    }

    /** Any name is a user, with the password "secret". With $CUSTOMERS, it is a Customer. */
    @Bean
    UserDetailsService users() {
        if (System.getenv("CUSTOMERS") != null) {
            return Customer::new;
        }
        return name -> User.withUsername(name).password("{noop}secret").roles("USER").build();
    }

    @Bean
    SecurityFilterChain security(HttpSecurity http) {
        return http
            .csrf(csrf -> csrf.disable()) // the tests post without loading a form
            .formLogin(form -> form
                .loginPage("/")
                .usernameParameter("user")
                .successHandler((request, response, user) -> response.getWriter().write("welcome")))
            .logout(logout -> logout
                .logoutSuccessHandler((request, response, user) -> response.getWriter().write("goodbye")))
            .addFilterAfter(impersonation(), AuthorizationFilter.class)
            .build();
    }

    /** Serves /impersonate and /return. The session keeps its id, and an authority of the new user holds the first one's login. */
    private SwitchUserFilter impersonation() {
        var filter = new SwitchUserFilter() {
            @Override
            protected Authentication attemptSwitchUser(HttpServletRequest request) {
                return paused(request, super.attemptSwitchUser(request));
            }

            @Override
            protected Authentication attemptExitUser(HttpServletRequest request) {
                return paused(request, super.attemptExitUser(request));
            }

            private static Authentication paused(HttpServletRequest request, Authentication next) {
                pause(request);
                return next;
            }
        };
        filter.setUserDetailsService(users());
        filter.setUsernameParameter("user");
        filter.setSwitchUserUrl("/impersonate");
        filter.setExitUserUrl("/return");
        filter.setSuccessHandler((request, response, user) -> response.getWriter().write("switched"));
        filter.afterPropertiesSet();
        return filter;
    }

    private static void pause(HttpServletRequest request) {
        if (request.getParameter("slow") == null) {
            return;
        }
        try {
            URI.create(System.getenv("GATE")).toURL().openStream().close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @GetMapping("/")
    String visit(Principal user, HttpSession session, HttpServletRequest request) {
        if (user == null) {
            return "please log in";
        }
        pause(request);
        int visits = session.getAttribute("visits") instanceof Integer before ? before + 1 : 1;
        session.setAttribute("visits", visits);
        return user.getName() + " " + visits;
    }

    @GetMapping("/page")
    String page(Principal user, HttpSession session) {
        Object message = session.getAttribute("message");
        session.removeAttribute("message");
        return (user == null ? "" : user.getName()) + ";" + Objects.toString(session.getAttribute("cart"), "") + ";" + Objects.toString(message, "");
    }

    @PostMapping("/note")
    String note(HttpServletRequest request, HttpSession session) {
        String name = request.getParameter("name");
        String before = name.equals("cart") ? Objects.toString(session.getAttribute(name), "") : "";
        pause(request);
        session.setAttribute(name, before + request.getParameter("word"));
        return "noted";
    }

    /** Replaces the user as SwitchUserFilter does. */
    @PostMapping("/switch")
    String switchUser(HttpServletRequest request, HttpServletResponse response) {
        UserDetails user = users().loadUserByUsername(request.getParameter("user"));
        var context = new SecurityContextImpl(UsernamePasswordAuthenticationToken.authenticated(user, null, user.getAuthorities()));
        new HttpSessionSecurityContextRepository().saveContext(context, request, response);
        return "switched";
    }

    /** The parameter session makes Spring load the session before the pause. */
    @PostMapping("/renew")
    String renew(HttpServletRequest request, HttpSession session) {
        pause(request);
        request.changeSessionId();
        return "renewed";
    }

    /** A logout without Spring Security's filter. */
    @PostMapping("/leave")
    String leave(HttpSession session) {
        session.invalidate();
        return "goodbye";
    }

    /** A logout as with invalidateHttpSession(false). */
    @PostMapping("/unset")
    String unset(HttpServletRequest request, HttpServletResponse response, HttpSession session) {
        var handler = new SecurityContextLogoutHandler();
        handler.setInvalidateHttpSession(false);
        handler.logout(request, response, null);
        session.setAttribute("message", request.getParameter("word"));
        return "goodbye";
    }
}
