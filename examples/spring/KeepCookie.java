package holdfast;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import java.io.IOException;
import java.util.Arrays;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.dao.DataAccessException;

/**
 * Takes back the deletion of the session's cookie after a logout that the store has not saved. It runs outside Spring Session's
 * filter. See docs/guide/frameworks.md#spring-boot in Holdfast's source.
 */
@Order(Ordered.HIGHEST_PRECEDENCE)
public class KeepCookie implements Filter {
    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain) throws IOException, ServletException {
        try {
            chain.doFilter(request, response);
        } catch (DataAccessException e) {
            if (isFromSessionStore(e) && !response.isCommitted()) {
                response.reset();
            }
            throw e;
        }
    }

    /** Databases and the application's own use of Redis throw the same types, so only the stack trace tells them apart. */
    private static boolean isFromSessionStore(DataAccessException e) {
        return Arrays.stream(e.getStackTrace()).anyMatch(frame -> frame.getClassName().startsWith("org.springframework.session.data.redis."));
    }
}
