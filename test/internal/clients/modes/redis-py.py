"""See program in test/clients for the variables and the lines."""
import os
import sys

from redis import Redis
from redis.cache import CacheConfig
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

nodes = [(host, int(port)) for host, port in (node.split(":") for node in os.environ["NODES"].split(","))]
password = os.environ["PASSWORD"]
client = {
    "plain": lambda: Redis(*nodes[0], password=password),
    "cached": lambda: Redis(*nodes[0], password=password, protocol=3, cache_config=CacheConfig()),
    "cluster": lambda: RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes], password=password),
    "sentinel": lambda: Sentinel(
        nodes, sentinel_kwargs={"password": password, "socket_timeout": 1}, password=password, socket_timeout=2
    ).master_for(os.environ["MASTER"]),
    "replica": lambda: Sentinel(nodes, sentinel_kwargs={"password": password}, password=password).slave_for(os.environ["MASTER"]),
}[os.environ["MODE"]]()

methods = {"incr": client.incr, "get": client.get, "set": client.set, "del": client.delete}
for line in sys.stdin:
    command, *args = line.split()
    try:
        reply = methods[command](*args) or ""
        print("ok", reply.decode() if isinstance(reply, bytes) else reply, flush=True)
    except Exception as err:
        print("error", type(err).__name__, err, flush=True)
