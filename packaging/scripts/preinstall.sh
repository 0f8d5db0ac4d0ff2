#!/bin/sh
# Runs before dpkg or rpm unpacks the files, some of which belong to this user and group.
set -e

if ! getent group dynaring >/dev/null; then
  groupadd --system dynaring
fi
if ! getent passwd dynaring >/dev/null; then
  useradd --system --gid dynaring --home-dir /var/lib/dynaring --no-create-home \
    --shell /usr/sbin/nologin --comment "dynaring node" dynaring
fi
