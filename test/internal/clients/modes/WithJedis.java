package app;

import java.util.Set;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.csc.CacheConfig;

final class WithJedis {
    private WithJedis() {
    }

    static App.Client connect() {
        Set<HostAndPort> nodes = App.NODES.stream().map(HostAndPort::from).collect(Collectors.toSet());
        var login = DefaultJedisClientConfig.builder().password(App.PASSWORD).build();
        var single = RedisClient.builder().hostAndPort(HostAndPort.from(App.NODES.get(0))).clientConfig(login);
        UnifiedJedis jedis = switch (App.MODE) {
            case "plain" -> single.build();
            case "cached" -> single.cacheConfig(CacheConfig.builder().build()).build();
            case "cluster" -> RedisClusterClient.builder().nodes(nodes).clientConfig(login).build();
            case "sentinel" -> RedisSentinelClient.builder()
                .masterName(App.MASTER).sentinels(nodes).sentinelClientConfig(login).clientConfig(login).build();
            default -> throw new IllegalArgumentException(App.MODE);
        };
        return new App.Client(jedis::incr, jedis::get, jedis::set, jedis::del);
    }
}
