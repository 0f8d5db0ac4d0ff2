# ruby-redis's part of incrementWithAllClients: see client_libraries_test.go.
# usage: ruby counters.rb ROUNDS PORT
require "digest"
require "redis"

COUNT = "-- ruby-redis\nredis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])"
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"

def check(right, what)
  abort what unless right
end

# Runs a script by its hash, and sends it if the server does not know it.
def evaluate(r, script, *args)
  r.evalsha(Digest::SHA1.hexdigest(script), *args)
rescue Redis::CommandError => e
  raise unless e.message.start_with?("NOSCRIPT")
  r.eval(script, *args)
end

rounds, port = ARGV.map(&:to_i)
r = Redis.new(port: port)
rounds.times do |n|
  replies = r.pipelined { |p| 50.times { |i| p.set("ruby-redis:#{i}", n); p.get("ruby-redis:#{i}") } }
  check(replies == ["OK", n.to_s] * 50, "pipeline: #{replies}")
  nil until r.watch("watched") do
    now = r.get("watched").to_i
    r.multi { |t| t.set("watched", now + 1); t.incr("watched:ruby-redis") }
  end
  check(evaluate(r, COUNT, ["scripted", "scripted:ruby-redis"]) > n, "script")
  sleep 0.02 until r.set("lock", "ruby-redis", nx: true, px: 60_000)
  r.set("locked", r.get("locked").to_i + 1)
  check(evaluate(r, RELEASE, ["lock"], ["ruby-redis"]) == 1, "release")
end
