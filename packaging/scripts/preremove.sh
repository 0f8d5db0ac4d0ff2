#!/bin/sh
# Runs before a removal or an upgrade. For a removal, dpkg passes "remove", and rpm 0.
set -e

case "$1" in
  remove | 0)
    if [ -d /run/systemd/system ]; then
      "$(command -v deb-systemd-invoke || echo systemctl)" stop dynaring.service || true
    fi
    ;;
esac
