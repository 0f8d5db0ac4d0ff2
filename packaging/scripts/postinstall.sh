#!/bin/sh
# Runs after an installation or an upgrade. dpkg passes "configure" and the earlier version, if
# there is one; rpm passes the number of installed versions.
#
# An installation does not start the node: it would found a cluster of its own, and could then not
# join the one that it is meant for.
set -e

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi

case "$1 ${2:-}" in
  "configure " | "1 ")
    echo "dynaring is installed, but not started. For a cluster, first edit /etc/dynaring/node.toml."
    echo "Then run: systemctl enable --now dynaring"
    ;;
  *)
    # Only a node that runs is restarted. deb-systemd-invoke obeys the machine's policy-rc.d.
    if [ -d /run/systemd/system ]; then
      "$(command -v deb-systemd-invoke || echo systemctl)" try-restart dynaring.service ||
        echo "dynaring did not restart: see journalctl -u dynaring" >&2
    fi
    ;;
esac
