#!/bin/sh
# Runs after a removal, a purge or an upgrade. It never deletes data or backups, nor their owner.
set -e

case "$1" in
  purge | 0)
    # `systemctl enable` has made this link. If it still resolves, the unit is the administrator's.
    link=/etc/systemd/system/multi-user.target.wants/dynaring.service
    [ -e "$link" ] || rm -f "$link"
    if [ -d /var/lib/dynaring ]; then
      echo "The data in /var/lib/dynaring are kept."
    fi
    ;;
esac

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
