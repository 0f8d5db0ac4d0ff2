require "redis"

r = Redis.new(cluster: ["redis://127.0.0.1:10001", "redis://127.0.0.1:10002"])
r.call("DPUT", "ruby", "milk")
r.call("DPUT", "ruby", "bread")
seen, siblings = r.call("DGET", "ruby")
r.call("DPUT", "ruby", siblings.sort.join(","), "CONTEXT", seen)
puts "#{siblings.size} #{r.get("ruby")}"
