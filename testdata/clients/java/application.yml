spring:
  data:
    redis:
      sentinel:
        master: mymaster
        nodes: 127.0.0.1:18001,127.0.0.1:18002,127.0.0.1:18003
      timeout: 2s
  session:
    timeout: 30m
  cache:
    type: redis # otherwise Spring takes Redisson's JCache
    redis:
      time-to-live: 10m
