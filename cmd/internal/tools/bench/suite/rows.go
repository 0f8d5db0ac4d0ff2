package suite

import (
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// commandRows begin with the keyspace, while it has only their keys. Reads come before the writes that change their data.
// Late come large writes, whose compactions go on for long, and last the settings that stay in force.
func commandRows() []Row {
	return slices.Concat(
		keyspaceRows(), stringReads(), hashReads(), listReads(), setReads(), sortedSetReads(), otherReads(),
		stringWrites(), collectionWrites(), queueRows(), transactionRows(), scriptRows(), siblingRows(), interfaceRows(),
		largeWrites(), settingRows(),
	)
}

func keyspaceRows() []Row {
	return []Row{
		read("SCAN, COUNT 100", "SCAN 0 COUNT 100", strings100B, rareStrings),
		read("SCAN, MATCH of a rare prefix, COUNT 1,000", "SCAN 0 MATCH rare:* COUNT 1000", strings100B, rareStrings).slow(),
		read("KEYS, 20 of 10,000", "KEYS rare:*", strings100B, rareStrings).slow(),
		read("RANDOMKEY", "RANDOMKEY", strings100B, rareStrings).slow(),
	}
}

func stringReads() []Row {
	return []Row{
		read("PING", "PING"),
		read("GET", "GET s:#", strings100B),
		read("GET, 10 KB", "GET s10k:#", strings10KB),
		read("GET, 1 MB", "GET s1m:#", strings1MB).slow(),
		read("GET, missing key", "GET none:#").among(1e6).mayMiss(),
		read("GET, pipelines of 16", "GET s:#", strings100B).pipelined(),
		read("GET, R = 1", "GET s:#", strings100B).after("DQUORUM R 1").withStandIn("GET s:#"),
		read("MGET of 20, across slots", "MGET"+each(20, "s:#"), strings100B),
		read("MGET of 20, one slot", "MGET {t#}a"+each(19, "{t&}?"), taggedKeys),
		read("EXISTS", "EXISTS s:#", strings100B),
		read("TTL", "TTL s:#", strings100B),
		read("GETRANGE, 100 bytes of 1 MB", "GETRANGE s1m:# 500000 500099", strings1MB),
		read("GETBIT in 1 MB", "GETBIT s1m:# %%%%%%", strings1MB),
		read("BITCOUNT, 10 KB", "BITCOUNT s10k:#", strings10KB),
		read("PFCOUNT", "PFCOUNT hll:#", sketches),
	}
}

func hashReads() []Row {
	return []Row{
		read("HGET in 20", "HGET h:# f3", hashes20),
		read("HGET in 100,000", "HGET bigh f#", largeHash),
		read("HMGET of 10 in 100,000", "HMGET bigh"+each(10, "f#"), largeHash),
		read("HGETALL of 20", "HGETALL h:#", hashes20),
		read("HGETALL of 20 with field TTLs", "HGETALL ht:#", hashesTTL),
		read("HGETALL of 1,000", "HGETALL hk:#", hashes1000),
		read("HSCAN of 100 in 100,000", "HSCAN bigh 0 COUNT 100", largeHash),
	}
}

func listReads() []Row {
	return []Row{
		read("LRANGE of 100", "LRANGE l:# 0 -1", lists100),
		read("LRANGE of 100 in 100,000", "LRANGE bigl 0 99", largeList),
		read("LINDEX in 100,000", "LINDEX bigl %%%%%", largeList),
		read("LLEN of 100,000", "LLEN bigl", largeList),
	}
}

func setReads() []Row {
	return []Row{
		read("SISMEMBER in 100,000", "SISMEMBER bigs m#", largeSet),
		read("SMEMBERS of 100", "SMEMBERS e:#", sets100),
		read("SRANDMEMBER in 100,000", "SRANDMEMBER bigs", largeSet).slow(),
		read("SINTER of two times 100", "SINTER e:# e:#", sets100).mayMiss(),
		read("SINTERCARD of two times 10,000, LIMIT 10", "SINTERCARD 2 {two}a {two}b LIMIT 10", twoSets, otherSet).slow(),
		read("SORT of 100, LIMIT 10", "SORT e:# LIMIT 0 10 ALPHA", sets100),
	}
}

func sortedSetReads() []Row {
	return []Row{
		read("ZRANGE of 100", "ZRANGE z:# 0 -1 WITHSCORES", zsets100),
		read("ZREVRANGE, top 10 of 100,000", "ZREVRANGE bigz 0 9 WITHSCORES", largeZSet),
		read("ZREVRANK in 100,000", "ZREVRANK bigz m#", largeZSet).slow(),
		read("ZSCORE in 100,000", "ZSCORE bigz m#", largeZSet),
		read("ZRANGEBYSCORE of 20 in 100,000", "ZRANGEBYSCORE bigz # +inf LIMIT 0 20", largeZSet),
		read("ZCOUNT in 100,000", "ZCOUNT bigz # 90000", largeZSet).among(50_000).slow(),
		read("ZINTERCARD of two times 10,000, LIMIT 10", "ZINTERCARD 2 {two}y {two}z LIMIT 10", twoZSets, otherZSet).slow(),
		read("SORT of 10,000, BY nosort, LIMIT 10", "SORT {two}y BY nosort LIMIT 0 10", twoZSets).slow(),
	}
}

func otherReads() []Row {
	return []Row{
		read("GEOSEARCH, nearest 10 in 2 km", "GEOSEARCH geo FROMLONLAT 13.%%% 52.%%% BYRADIUS 2 km ASC COUNT 10", places).mayMiss(),
		read("GEOSEARCH, any 10 in 50 km", "GEOSEARCH geo FROMLONLAT 13.%%% 52.%%% BYRADIUS 50 km COUNT 10 ANY", places).slow(),
		read("XREVRANGE of 50 in 20,000", "XREVRANGE bigx + - COUNT 50", longStream),
		read("XREAD of 10 in 20,000", "XREAD COUNT 10 STREAMS bigx 0", longStream),
		read("DUMP of a hash of 20", "DUMP h:#", hashes20),
		read("PUBLISH, no subscriber", "PUBLISH room:# @").among(100),
		read("PUBLISH, 6 subscribers", "PUBLISH news @").withSubscribers("SUBSCRIBE news").through(system.AllNodes),
		read("PUBLISH, 6 subscribers of a pattern", "PUBLISH news:# @").among(100).withSubscribers("PSUBSCRIBE news:*").through(system.AllNodes),
	}
}

func stringWrites() []Row {
	return []Row{
		write("SET", "SET s:# @", strings100B),
		write("SET, new key", "SET n:# @").among(fresh),
		write("SET with EX", "SET x:# @ EX 3600").among(10_000),
		write("SET, pipelines of 16", "SET s:# @", strings100B).pipelined(),
		write("MSET of 10, across slots", "MSET"+each(10, "s:# @"), strings100B),
		write("MSET of 10, one slot", "MSET {t#}a @"+each(9, "{t&}? @"), taggedKeys),
		write("SET NX PX, a lock", "SET lock:# t NX PX 2000").among(1e6).mayMiss(),
		write("SET and DEL", "SET d:# v ; DEL d:&").among(1_000),
		write("EXPIRE", "EXPIRE s:# %%%%%", strings100B),
		write("SET and RENAME, across slots", "SET old:# @ ; RENAME old:& new:&").among(fresh),
		write("INCR", "INCR c:#", counters),
		write("INCR, one key", "INCR hot"),
		write("INCR, pipelines of 16", "INCR c:#", counters).pipelined(),
		write("APPEND", "APPEND a:# @").among(1_000),
		write("BITFIELD INCRBY", "BITFIELD bf:# INCRBY u16 %%% 1").among(1_000),
		write("PFADD", "PFADD hll:000001 v#", sketches).among(fresh),
	}
}

func collectionWrites() []Row {
	return []Row{
		write("HSET in 20", "HSET h:# f3 @", hashes20),
		write("HSET of 10, new key", "HSET hn:#"+each(10, "f? value")).among(fresh),
		write("HSET in 100,000", "HSET bigh f# @", largeHash),
		write("HSET, then HGETALL of 1,000", "HSET hk:# f%%% @ | HGETALL hk:&", hashes1000).sized(elementSize).slow(),
		write("HSET and HEXPIRE in 20", "HSET ht:# f3 @ ; HEXPIRE ht:& %%%%% FIELDS 1 f3", hashesTTL).sized(elementSize),
		write("HINCRBY in 90", "HINCRBY hc:# f%% 1", hashCounters),
		write("LSET, then LRANGE of 100", "LSET l:# %% @ | LRANGE l:& 0 -1", lists100).sized(elementSize),
		write("LPUSH and LTRIM to 1,000", "LPUSH feed @ ; LTRIM feed 0 999", feed),
		write("LMOVE in 100,000", "LMOVE bigl bigl LEFT RIGHT", largeList),
		write("SADD in 100,000", "SADD bigs m#", largeSet).among(fresh),
		write("SADD and SREM in 100", "SADD e:# new ; SREM e:& new", sets100),
		write("SUNIONSTORE of two times 100", "SUNIONSTORE u:# e:# e:#", sets100).slow(),
		write("ZADD in 100", "ZADD z:# %%%%% m7", zsets100),
		write("ZADD in 100,000", "ZADD bigz # m#", largeZSet),
		write("ZINCRBY in 100,000", "ZINCRBY bigz 1 m#", largeZSet),
		write("ZINCRBY, then top 10 of 100,000", "ZINCRBY bigz 1 m# | ZREVRANGE bigz 0 9 WITHSCORES", largeZSet),
		write("GEOADD in 10,000", "GEOADD geo 13.%%% 52.%%% p#", places),
	}
}

func queueRows() []Row {
	return []Row{
		write("LPUSH and RPOP", "LPUSH q @ ; RPOP q"),
		// Kvrocks sometimes leaves a client blocked until its timeout. That is later than the turn's end, so it adds nothing to the rate.
		write("BLPOP that waits, then RPUSH", "BLPOP jobs 1 | RPUSH jobs @", fewJobs).mayMiss(),
		write("BLMOVE that waits, then LMOVE", "BLMOVE {w}todo {w}doing RIGHT LEFT 1 | LMOVE {w}doing {w}todo RIGHT LEFT", fewJobs).mayMiss(),
		write("ZADD and ZPOPMIN", "ZADD due %%%%% j# ; ZPOPMIN due").among(fresh),
		write("XADD, capped at 10,000", "XADD xc MAXLEN ~ 10000 * f @", cappedStream).withStandIn("XADD xc MAXLEN 10000 * f @"),
		write("XADD and XREADGROUP with NOACK", "XADD xg * f @ ; XREADGROUP GROUP g c COUNT 1 NOACK STREAMS xg >", groups),
		write("XADD and XREADGROUP, then XACK", "XADD xa * f @ ; XREADGROUP GROUP g c COUNT 1 STREAMS xa > | XACK xa g ^3", groups),
	}
}

func transactionRows() []Row {
	const window = "MULTI ; ZREMRANGEBYSCORE w:# 0 %%% ; ZADD w:& %%% %%% ; ZCARD w:& ; EXPIRE w:& 60 ; EXEC"
	return []Row{
		read("MULTI of two GETs, across slots", "MULTI ; GET s:# ; GET s:# ; EXEC", strings100B),
		write("MULTI of INCR and EXPIRE, one key", "MULTI ; INCR c:# ; EXPIRE c:& 3600 ; EXEC", counters),
		write("MULTI of a transfer, across slots", "MULTI ; DECR c:# ; INCR c:# ; EXEC", counters),
		write("MULTI of a sliding window", window).among(1_000),
		write("WATCH and GET, then MULTI of SET", "WATCH s:# ; GET s:& | MULTI ; SET s:& @ ; EXEC", strings100B).mayMiss(),
	}
}

// limiter is a rate limiter with a fixed window.
const limiter = `local used = redis.call('INCRBY', KEYS[1], ARGV[1])
if used == tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return {used, redis.call('PTTL', KEYS[1])}`

// The calls of a rate limiter's script, which other comparisons send too.
var HotLimiter, ManyLimiters = limiterOn("limiter, one key", 1), limiterOn("limiter, many keys", 20_000)

func limiterOn(name string, keys int) load.Request {
	return load.NewScript(name, limiter, "1 limit:# 1 60000", load.NewRequest("SET", "SET limit:# 0 PX 60000", keys))
}

const (
	unlock   = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
	transfer = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"
	sum      = "local n = 0 for i = 0, 19 do n = n + #redis.call('HGET', KEYS[1], 'f' .. i) end return n"
	counting = `#!lua name=counting
redis.register_function('count', function(keys) redis.call('INCR', keys[1]) return redis.call('EXPIRE', keys[1], 3600) end)`
	reading = `#!lua name=reading
redis.register_function{function_name = 'field', callback = function(keys) return redis.call('HGET', keys[1], 'f3') end, flags = {'no-writes'}}`
)

func scriptRows() []Row {
	release := load.NewScript("", unlock, "1 mutex:& token", load.Request{})
	return []Row{
		read("EVAL of HGET", "EVAL return(redis.call('hget',KEYS[1],'f3')) 1 h:#", hashes20),
		read("EVALSHA of 20 HGETs", "1 h:#", hashes20).calling(sum),
		read("FCALL_RO of HGET", "FCALL_RO field 1 h:#", hashes20).withSource(reading),
		write("EVAL of INCR and EXPIRE", "EVAL redis.call('incr',KEYS[1])return(redis.call('expire',KEYS[1],3600)) 1 c:#", counters),
		write("EVALSHA of a transfer, across slots", "2 c:# c:#", counters).calling(transfer),
		write("EVALSHA of a rate limiter, one key", "1 limit:# 1 60000").calling(limiter).through(system.AllNodes),
		write("EVALSHA of a rate limiter, many keys", "1 limit:# 1 60000", counters).calling(limiter).through(system.AllNodes),
		write("SET NX PX, then EVALSHA to unlock", "SET mutex:# token NX PX 30000 | "+release.Words).among(fresh).withSource(unlock),
		write("FCALL of INCR and EXPIRE", "FCALL count 1 c:#", counters).withSource(counting),
	}
}

func siblingRows() []Row {
	const update = "GET cart:# | SET cart:& @"
	return []Row{
		read("DGET", "DGET cart:#", carts).withStandIn("GET cart:#"),
		read("DGET of 3 siblings", "DGET sib:#", conflicts, siblings).withStandIn("GET sib:#"),
		write("DPUT, new key", "DPUT dn:# @").among(fresh).withStandIn("SET dn:# @"),
		write("DGET, then DPUT with CONTEXT", "DGET cart:# | DPUT cart:& @ CONTEXT ^1", carts).withStandIn(update),
		write("DGET, then DPUT with IFCONTEXT", "DGET cart:# | DPUT cart:& @ IFCONTEXT ^1", carts).mayMiss().withStandIn(update),
	}
}

func interfaceRows() (rows []Row) {
	for _, port := range []struct {
		name string
		via  system.Interface
	}{{"cluster ports", system.ClusterPorts}, {"TLS", system.TLSPort}, {"Sentinel's master", system.SentinelMaster}} {
		rows = append(rows,
			read("GET, "+port.name, "GET s:#", strings100B).through(port.via),
			write("SET, "+port.name, "SET s:# @", strings100B).through(port.via),
		)
	}
	return append(rows,
		read("GET, pipelines of 16, cluster ports", "GET s:#", strings100B).pipelined().through(system.ClusterPorts),
		read("GET, 10 KB, TLS", "GET s10k:#", strings10KB).through(system.TLSPort),
		read("GET, Sentinel's replica", "GET s:#", strings100B).through(system.SentinelReplica),
		read("SENTINEL GET-MASTER-ADDR-BY-NAME", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").through(system.SentinelPort),
		read("HGETALL of 20, RESP3", "HGETALL h:#", hashes20).after("HELLO 3"),
		read("ZRANGE of 100, RESP3", "ZRANGE z:# 0 -1 WITHSCORES", zsets100).after("HELLO 3"),
		write("GET and SET, RESP3 with CLIENT TRACKING", "GET s:# ; SET s:# @", strings100B).after("HELLO 3 ; CLIENT TRACKING ON"),
	)
}

func largeWrites() []Row {
	return []Row{
		write("SET, 10 KB", "SET s10k:# @", strings10KB).sized(10_000),
		write("GETEX, 10 KB", "GETEX s10k:# EX %%%%%", strings10KB),
		write("SETBIT in 125 KB", "SETBIT bits:small %%%%%% 1", bitmap125KB),
		write("SETBIT in 1.25 MB", "SETBIT bits:medium %%%%%%% 1", bitmap1MB).slow(),
		write("SETBIT in 12.5 MB", "SETBIT bits:large %%%%%%%% 1", bitmap12MB).slow(),
		write("SETRANGE in 1 MB", "SETRANGE patched %%%%%% @", patchedValue).slow(),
		write("APPEND to 1 MB", "APPEND appended %%%", patchedValue).slow(),
		write("SET, 1 MB", "SET s1m:# @", strings1MB).sized(1_000_000).slow(),
	}
}

func settingRows() []Row {
	return []Row{
		read("GET, strict key", "GET strict:#", strictKeys, strictPrefix).withStandIn("GET strict:#"),
		write("SET, strict key", "SET strict:# @", strictKeys, strictPrefix).withStandIn("SET strict:# @"),
		write("SET, 6 subscribers of keyspace events", "SET s:# @", strings100B, keyspaceEvents).
			withSubscribers("SUBSCRIBE __keyevent@0__:set").through(system.AllNodes),
	}
}

func toolRows() []Row {
	return []Row{
		read("dynaring backup, for each key", "").running(tool{args: "backup NEW -a SYSTEM"}),
		read("dynaring copy to Redis, for each key", "").running(tool{args: "copy SYSTEM REDIS"}),
		write("dynaring restore, for each key", "").running(tool{args: "restore DUMP -a SYSTEM", toSystem: true}),
		write("dynaring copy from Redis, for each key", "").running(tool{args: "copy REDIS SYSTEM", toSystem: true}),
	}
}
