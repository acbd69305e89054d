package app;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Objects;
import org.springframework.dao.QueryTimeoutException;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.stereotype.Component;

/** Serves /act. It is a filter, as a login is, because the exceptions of a controller reach other filters only in a wrapper. */
@Component
record Acts(StringRedisTemplate redis) implements Filter {
    @Override
    public void doFilter(ServletRequest in, ServletResponse out, FilterChain chain) throws IOException, ServletException {
        var request = (HttpServletRequest) in;
        var response = (HttpServletResponse) out;
        if (!request.getRequestURI().equals("/act")) {
            chain.doFilter(request, response);
            return;
        }
        run(request.getParameter("before"), request, response);
        response.setStatus(Integer.parseInt(request.getParameter("status")));
        if (!request.getParameter("after").isEmpty()) {
            response.flushBuffer();
            run(request.getParameter("after"), request, response);
        }
    }

    private void run(String steps, HttpServletRequest request, HttpServletResponse response) throws IOException {
        for (String step : steps.split(",")) {
            switch (step) {
                case "read" -> response.getWriter().write(note(request));
                case "write" -> request.getSession().setAttribute("note", note(request) + "x");
                case "cookie" -> response.addCookie(new Cookie("theme", "dark"));
                case "large" -> response.getWriter().write(".".repeat(300_000));
                case "throw" -> throw new IllegalStateException(step);
                case "database" -> throw new QueryTimeoutException(step);
                case "redis" -> redis.rename("missing", "own");
                default -> { }
            }
        }
    }

    private static String note(HttpServletRequest request) {
        return Objects.toString(request.getSession().getAttribute("note"), "");
    }
}
