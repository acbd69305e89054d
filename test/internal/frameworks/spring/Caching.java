package app;

import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.annotation.Configuration;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Spring's cache, in the same store as the sessions. */
@Configuration
@EnableCaching
class Caching {
    @RestController
    record Routes(CacheManager caches) {
        @GetMapping("/cached")
        String cached(@RequestParam("word") String word) {
            return caches.getCache("words").get("word", () -> word);
        }

        @GetMapping("/clear")
        String clear() {
            caches.getCache("words").clear();
            return "cleared";
        }
    }
}
