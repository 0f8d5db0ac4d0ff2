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

# Only a node that runs is restarted, and only if this release accepts its settings and can join its cluster: else it would stay down.
restart_if_valid() {
  pid=$(systemctl show --property MainPID --value dynaring.service) || pid=0
  if [ "${pid:-0}" = 0 ]; then
    return
  fi
  if ! dynaring check --running-node "$pid" >/dev/null; then
    echo "dynaring was not restarted, and still runs the previous release, because the check above has failed." >&2
    echo "Correct that, and then run: systemctl restart dynaring" >&2
    return
  fi
  # deb-systemd-invoke obeys the machine's policy-rc.d.
  "$(command -v deb-systemd-invoke || echo systemctl)" try-restart dynaring.service ||
    echo "dynaring did not restart: see journalctl -u dynaring" >&2
}

case "$1 ${2:-}" in
  "configure " | "1 ")
    echo "dynaring is installed, but not started. For a cluster, first edit /etc/dynaring/node.toml."
    echo "Then run: systemctl enable --now dynaring"
    ;;
  *)
    if [ -d /run/systemd/system ]; then
      restart_if_valid
    fi
    ;;
esac
