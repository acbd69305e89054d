#!/bin/sh
# The user exists before the files are unpacked, because its group owns the settings.
set -e
getent group holdfast > /dev/null || groupadd --system holdfast
getent passwd holdfast > /dev/null ||
    useradd --system --gid holdfast --home-dir /var/lib/holdfast --no-create-home --shell /usr/sbin/nologin holdfast
