"""See TestSentinelClients."""
import os
import time

from redis.sentinel import Sentinel

nodes = [node.split(":") for node in os.environ["NODES"].split(",")]
password = os.environ["PASSWORD"]
sentinel = Sentinel(nodes, sentinel_kwargs={"password": password, "socket_timeout": 1}, password=password, socket_timeout=2)
client = sentinel.master_for("mymaster")
while True:
    try:
        print("ok", client.incr(os.environ["KEY"]), flush=True)
    except Exception as err:
        print("error", type(err).__name__, err, flush=True)
    time.sleep(0.005)
