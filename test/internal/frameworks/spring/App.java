package app;

import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.net.URI;
import java.security.Principal;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** A login with Spring Boot: Spring Security's form login, and Spring Session. */
@SpringBootApplication
@RestController
public class App {
    public static void main(String[] args) {
        SpringApplication.run(App.class, args);
    }

    /** Any name is a user, with the password "secret". */
    @Bean
    UserDetailsService users() {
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
            .build();
    }

    @GetMapping("/")
    String visit(Principal user, HttpSession session, @RequestParam(name = "slow", required = false) String slow) throws IOException {
        if (user == null) {
            return "please log in";
        }
        if (slow != null) {
            URI.create(System.getenv("GATE")).toURL().openStream().close();
        }
        int visits = session.getAttribute("visits") instanceof Integer before ? before + 1 : 1;
        session.setAttribute("visits", visits);
        return user.getName() + " " + visits;
    }
}
