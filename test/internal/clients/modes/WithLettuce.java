package app;

import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.time.Duration;
import java.util.List;

final class WithLettuce {
    private WithLettuce() {
    }

    static App.Client connect() {
        List<RedisURI> nodes = App.NODES.stream().map(node -> RedisURI.create("redis://" + App.PASSWORD + "@" + node)).toList();
        RedisClusterCommands<String, String> lettuce = switch (App.MODE) {
            case "plain" -> RedisClient.create(nodes.get(0)).connect().sync();
            case "cluster" -> {
                nodes.forEach(node -> node.setTimeout(Duration.ofSeconds(2)));
                var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(1)).build();
                var cluster = RedisClusterClient.create(nodes);
                cluster.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh).build());
                yield cluster.connect().sync();
            }
            case "sentinel" -> RedisClient.create(master(nodes)).connect().sync();
            case "replica" -> {
                var connection = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, master(nodes));
                connection.setReadFrom(ReadFrom.REPLICA_PREFERRED);
                yield connection.sync();
            }
            default -> throw new IllegalArgumentException(App.MODE);
        };
        return new App.Client(lettuce::incr, lettuce::get, lettuce::set, lettuce::del);
    }

    private static RedisURI master(List<RedisURI> sentinels) {
        var master = RedisURI.builder().withSentinelMasterId(App.MASTER).withPassword(App.PASSWORD.toCharArray());
        sentinels.forEach(master::withSentinel);
        return master.build();
    }
}
