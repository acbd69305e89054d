package app;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.sync.RedisCommands;

/** Increments a key with Lettuce's default settings: see TestRollingRestartWithMoving. */
public final class App {
    private App() {
    }

    public static void main(String[] args) throws InterruptedException {
        String url = "redis://default:" + System.getenv("PASSWORD") + "@" + System.getenv("NODES");
        RedisCommands<String, String> redis = RedisClient.create(url).connect().sync();
        while (true) {
            try {
                System.out.println("ok " + redis.incr(System.getenv("KEY")));
            } catch (RedisException e) {
                System.out.println("error " + e);
            }
            Thread.sleep(5);
        }
    }
}
