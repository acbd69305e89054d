from itertools import islice

from flask_caching.backends import RedisCache


class PrefixCache(RedisCache):
    def clear(self):
        keys = self._write_client.scan_iter(f'{self.key_prefix}*', count=1000)
        while batch := list(islice(keys, 1000)):
            self._write_client.delete(*batch)
        return True
