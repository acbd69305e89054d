package app;

import jakarta.servlet.http.HttpSession;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import org.springframework.context.event.EventListener;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Shows which kinds of event the indexed repository has published. */
@RestController
class Events {
    private final Set<String> kinds = new ConcurrentSkipListSet<>();

    @EventListener
    void note(AbstractSessionEvent event) {
        kinds.add(event.getClass().getSimpleName());
    }

    @GetMapping("/events")
    String events() {
        return String.join(" ", kinds);
    }

    @GetMapping("/expire")
    String expire(HttpSession session) {
        session.setMaxInactiveInterval(1);
        return "expiring";
    }
}
