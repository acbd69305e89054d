package app;

import org.springframework.boot.cache.autoconfigure.RedisCacheManagerBuilderCustomizer;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.cache.BatchStrategies;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Spring's cache, in the same store as the sessions. */
@Configuration
@EnableCaching
class Caching {
    @Bean
    RedisCacheManagerBuilderCustomizer clearWithScan(RedisConnectionFactory connections) {
        return builder -> builder.cacheWriter(RedisCacheWriter.nonLockingRedisCacheWriter(connections, BatchStrategies.scan(1000)));
    }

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
