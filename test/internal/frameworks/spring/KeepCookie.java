package app;

import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import java.io.IOException;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.dao.DataAccessException;
import org.springframework.stereotype.Component;

/** Takes back the deletion of the cookie after a logout that has failed. It runs outside Spring Session's filter. */
@Component
@Order(Ordered.HIGHEST_PRECEDENCE)
class KeepCookie implements Filter {
    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain) throws IOException, ServletException {
        try {
            chain.doFilter(request, response);
        } catch (DataAccessException e) {
            if (!response.isCommitted()) {
                response.reset();
            }
            throw e;
        }
    }
}
