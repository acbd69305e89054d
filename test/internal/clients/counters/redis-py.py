"""Increments a key with redis-py: see TestRollingRestartWithMoving."""
import os
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

host, port = os.environ["NODES"].split(":")
# Without retries, a broken connection shows as an error.
client = redis.Redis(host, int(port), password=os.environ["PASSWORD"], protocol=3, retry=Retry(NoBackoff(), 0))
while True:
    try:
        print("ok", client.incr(os.environ["KEY"]), flush=True)
    except redis.RedisError as err:
        print("error", type(err).__name__, err, flush=True)
    time.sleep(0.005)
