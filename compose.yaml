# Three nodes on one machine, for development:
#
#   (umask 077; set -C; printf 'DYNARING_%s=%s\n' REQUIREPASS $(openssl rand -hex 16) CLUSTER_SECRET $(openssl rand -hex 32) > .env)
#   docker compose up --wait                        builds the image, unless it is loaded
#   redis-cli -p 7001 --askpass SET greeting hello  likewise on 7002 and 7003; the password is in .env
#   http://localhost:9001                           the console
#   docker compose exec n1 dynaring cluster status
#   docker compose down                             keeps the data; --volumes deletes it

name: dynaring

x-node: &node
  image: dynaring:0.16.0
  pull_policy: never # it is in no registry
  restart: unless-stopped
  stop_grace_period: 60s
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    # Names, because containers get new addresses.
    DYNARING_JOIN: n1:7379,n2:7379,n3:7379
    DYNARING_FIRST_NODES: n1,n2,n3
    DYNARING_CLUSTER_SECRET: ${DYNARING_CLUSTER_SECRET:?write the file .env with the first command in compose.yaml}
    # A client of a published port comes from another machine, and so needs a password.
    DYNARING_REQUIREPASS: &password ${DYNARING_REQUIREPASS:?write the file .env with the first command in compose.yaml}
    DYNARING_PASS: *password # for `docker compose exec`
    DYNARING_ADDR_MODE: standalone # or clients that detect a cluster follow names that only containers resolve
    DYNARING_CACHE: 128MiB # each node then needs up to 368 MiB, or 688 MiB during a large request
    DYNARING_REQUEST_MEMORY: 384MiB # enough for a value of 16 MiB; the nodes share one machine
  healthcheck:
    test: [CMD, dynaring, probe, --ready]
    interval: 2s
    timeout: 5s
    start_period: 2m

services:
  n1:
    <<: *node
    build: . # once, for all three
    command: [serve, --name=n1, --advertise-host=n1]
    ports: ["127.0.0.1:7001:6379", "127.0.0.1:9001:8379"]
    volumes: ["n1:/var/lib/dynaring"]
  n2:
    <<: *node
    command: [serve, --name=n2, --advertise-host=n2]
    ports: ["127.0.0.1:7002:6379", "127.0.0.1:9002:8379"]
    volumes: ["n2:/var/lib/dynaring"]
  n3:
    <<: *node
    command: [serve, --name=n3, --advertise-host=n3]
    ports: ["127.0.0.1:7003:6379", "127.0.0.1:9003:8379"]
    volumes: ["n3:/var/lib/dynaring"]

volumes:
  n1:
  n2:
  n3:
