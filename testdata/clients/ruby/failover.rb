# redis-rb's part of TestSentinelFailover and TestLibraries: see sentinel_apps_test.go.
# usage: ruby failover.rb SETTINGS
require "json"
require "openssl"
require "redis"

$stdout.sync = true
settings = JSON.parse(ARGV[0], symbolize_names: true)
sentinels = settings[:sentinels].map { |each| each.merge(timeout: 0.2) }
options = { url: "redis://mymaster", sentinels: sentinels, timeout: 1 }
options.update(settings.slice(:username, :password).reject { |_, value| value.empty? })
options.update(ssl: true, ssl_params: { ca_file: settings[:ca] }) unless settings[:ca].empty?
settings[:rows] => [{ mode:, nodes:, keys: }]
options = { "plain" => nodes[0], "cluster" => { cluster: nodes } }.fetch(mode, options)

r = Redis.new(**options)
(0..).each do |n|
  begin
    r.sadd(keys[n % keys.size], [n])
    puts "acked #{n}"
  rescue Redis::BaseError, OpenSSL::SSL::SSLError, SystemCallError => e
    puts "failed #{e.inspect}"
  end
  sleep settings[:pause] / 1000.0
end
