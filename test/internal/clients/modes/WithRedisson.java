package app;

import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

final class WithRedisson {
    private WithRedisson() {
    }

    static App.Client connect() {
        String[] nodes = App.NODES.stream().map(node -> "redis://" + node).toArray(String[]::new);
        Config config = new Config().setPassword(App.PASSWORD).setCodec(StringCodec.INSTANCE);
        switch (App.MODE) {
            case "plain" -> config.useSingleServer().setAddress(nodes[0]);
            case "cluster" -> config.useClusterServers().setScanInterval(1000).addNodeAddress(nodes);
            case "replicated" -> config.useReplicatedServers().addNodeAddress(nodes);
            case "sentinel" -> config.useSentinelServers()
                .setMasterName(App.MASTER).setCheckSentinelsList(nodes.length > 1).addSentinelAddress(nodes);
            default -> throw new IllegalArgumentException(App.MODE);
        }
        RedissonClient redisson = Redisson.create(config);
        return new App.Client(
            key -> redisson.getAtomicLong(key).incrementAndGet(),
            key -> redisson.getAtomicLong(key).get(),
            null,
            null);
    }
}
