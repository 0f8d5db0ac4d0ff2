# redis-rb's part of TestSentinelFailover: see sentinel_test.go.
# usage: ruby failover.rb SETTINGS
require "json"
require "openssl"
require "redis"

$stdout.sync = true
settings = JSON.parse(ARGV[0], symbolize_names: true)
sentinels = settings[:sentinels].map { |each| each.merge(timeout: 0.2) }
options = { url: "redis://mymaster", sentinels: sentinels, timeout: 1, password: settings[:password] }
options.update(username: settings[:username]) unless settings[:username].empty?
options.update(ssl: true, ssl_params: { ca_file: settings[:ca] }) unless settings[:ca].empty?

r = Redis.new(**options)
(0..).each do |n|
  begin
    r.sadd(settings[:key], [n])
    puts "acked #{n}"
  rescue Redis::BaseError, OpenSSL::SSL::SSLError, SystemCallError => e
    puts "failed #{e.inspect}"
  end
  sleep 0.1
end
