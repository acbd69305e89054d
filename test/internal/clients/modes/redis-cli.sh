#!/bin/sh
# See program in test/clients for the variables and the lines. redis-cli takes one address.
[ "$MODE" = cluster ] && set -- -c
REDISCLI_AUTH=$PASSWORD redis-cli "$@" --csv -u "redis://${NODES%%,*}" 2>&1 |
    sed -Eu 's/^"?([0-9]+)"?$/ok \1/; t; s/^/error /'
