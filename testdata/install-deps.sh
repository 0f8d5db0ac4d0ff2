#!/usr/bin/env bash
# Installs the programs that some tests need, where they are missing: from Debian (with root or
# sudo), with npm, Maven and pip, and from conda-forge (with micromamba). It installs whatever it can, and then fails
# if something is still missing. Package storage/testenv finds the programs.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

tools=${XDG_CACHE_HOME:-$HOME/.cache}/dynaring
missing=()

has() { command -v "$1" >/dev/null; }

# retry COMMAND… gives a download four attempts.
retry() {
  for pause in 5 20 60; do
    "$@" && return
    sleep $pause
  done
  "$@"
}

# debian PACKAGE COMMAND… asks for a package if the command fails.
packages=()
debian() { "${@:2}" >/dev/null 2>&1 || packages+=("$1"); }
debian redis-tools test -x /usr/bin/redis-cli
debian redis-server test -x /usr/bin/redis-server
debian python3-redis /usr/bin/python3 -c 'import redis'
debian python3-celery /usr/bin/python3 -c 'import celery'
debian python3-django-redis /usr/bin/python3 -c 'import django_redis'
debian python3-venv python3 -c 'import ensurepip'
debian default-jdk-headless has javac
debian maven has mvn
debian nodejs has node
debian libc6-dev test -e /usr/include/stdlib.h
debian libhiredis-dev test -e /usr/include/hiredis/hiredis.h
debian php-cli has php
debian php-redis php -r 'new Redis();'
debian php-predis test -e /usr/share/php/Predis/Autoloader.php
debian ruby-redis ruby -e 'require "redis"'
debian ruby-sidekiq has sidekiq
debian groff-base has groff
debian systemd has systemd-analyze
debian systemd-container has systemd-nspawn
for program in chromium gcc git mmdebstrap npm openssl rpm ruby shellcheck strace zsh; do debian $program has $program; done
debian iproute2 has ip
debian nftables has nft

sudo=
[ "$(id -u)" = 0 ] || sudo=sudo
apt=(apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
install_packages() {
  $sudo timeout 10m "${apt[@]}" update
  # RUNLEVEL=1 keeps Debian from starting a redis-server of its own.
  $sudo env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 "${apt[@]}" install -y --no-install-recommends "${packages[@]}" >/dev/null
}
if ((${#packages[@]} > 0)); then
  echo "Installing ${packages[*]}"
  has apt-get && $sudo true && retry install_packages || missing+=("with apt-get, as root: ${packages[*]}")
fi

# Prometheus is only unpacked: installing it would start a service.
unpack_prometheus() (
  mkdir -p "$tools/prometheus" && cd "$tools/prometheus" && rm -f ./*.deb &&
    timeout 10m "${apt[@]}" download prometheus && dpkg-deb -x ./*.deb . && ln -sfn usr/bin bin
)
has promtool || has "$tools/prometheus/bin/promtool" || { has apt-get && retry unpack_prometheus; } ||
  missing+=("with apt-get: prometheus")

js=testdata/clients/js
[ $js/node_modules/.package-lock.json -nt $js/package-lock.json ] ||
  { has npm && retry npm ci --prefix $js --no-audit --no-fund --loglevel=error; } ||
  missing+=("with npm: the clients in $js")

# pinned FILE INSTALLER fills a folder in bin/clients, unless the copy of FILE there is up to date.
pinned() {
  local file=testdata/clients/$1 copy=$PWD/bin/clients/$1
  cmp -s "$file" "$copy" || { rm -rf "${copy%/*}" && retry "$2" "$file" "${copy%/*}" && cp "$file" "$copy"; }
}
copy_jars() {
  timeout 10m mvn -B -q -U -f "$1" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory="$2"
}
create_venv() { python3 -m venv "$2" && timeout 10m "$2/bin/pip" install -q --disable-pip-version-check -r "$1"; }
has mvn && pinned java/pom.xml copy_jars || missing+=("with Maven: the clients for Java")
has python3 && pinned py/requirements.txt create_venv || missing+=("with pip: the current clients for Python")

# conda PACKAGE PROGRAM installs what Debian lacks, in a folder of its own.
create_environment() { rm -rf "$1" && timeout 10m micromamba create -y -q -p "$1" --override-channels -c conda-forge "$2"; }
conda() {
  local folder=$tools/${1/=/-}
  has "$folder/bin/$2" || { has micromamba && retry create_environment "$folder" "$1"; } || missing+=("with micromamba: $1")
}
redis-server --version 2>/dev/null | grep -qF v=7.0. || conda redis-server=7.0 redis-server
conda redis-server=8.8 redis-server
conda valkey-server=9.1 valkey-server
has kvrocks || conda kvrocks=2.14 kvrocks
has weed || conda seaweedfs weed
has helm || conda kubernetes-helm helm
has docker-compose || conda docker-compose docker-compose

if ((${#missing[@]} > 0)); then
  echo "These could not be installed, so their tests will be skipped:"
  printf '  %s\n' "${missing[@]}"
  exit 1
fi >&2
