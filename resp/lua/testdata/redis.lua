redis.call('set', KEYS[1], 5) return redis.call('get', KEYS[1])
return redis.call('incr', KEYS[1])
return redis.call('set', KEYS[2], 'x')
return redis.call('get', 'missing')
return {redis.call('get', 'missing')}
return redis.call('mget', KEYS[1], 'missing', KEYS[2])
return type(redis.call('mget', 'missing')[1])
return redis.call('set', KEYS[1], 1, 'nx')
return type(redis.call('set', KEYS[1], 1, 'nx'))
return redis.call('set', KEYS[1], 1).ok
redis.call('set', KEYS[1], 3.999) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 0.1) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 1e15) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 1e17) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 2^63) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 12345678901234567) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], -0.0) return redis.call('get', KEYS[1])
redis.call('set', KEYS[1], 1/0) return redis.call('get', KEYS[1])
redis.call('del', KEYS[1]) redis.call('rpush', KEYS[1], 'a', 'b', 'c') return redis.call('lrange', KEYS[1], 0, -1)
local r = redis.call('lrange', KEYS[1], 0, -1) r[2] = nil return r
redis.call('del', 'h') redis.call('hset', 'h', 'f', 'v') return redis.call('hgetall', 'h')
redis.call('del', 'z') redis.call('zadd', 'z', 1.5, 'm') return redis.call('zrange', 'z', 0, -1, 'withscores')
redis.call('del', 's') redis.call('sadd', 's', 'm') return redis.call('smembers', 's')
return redis.call('zscore', 'z', 'm')
redis.setresp(3) return redis.call('hgetall', 'h')
redis.setresp(3) return redis.call('hgetall', 'h').map.f
redis.setresp(3) return redis.call('smembers', 's')
redis.setresp(3) return redis.call('smembers', 's').set.m
redis.setresp(3) return redis.call('zscore', 'z', 'm')
redis.setresp(3) return tostring(redis.call('zscore', 'z', 'm').double)
redis.setresp(3) return redis.call('zrange', 'z', 0, -1, 'withscores')
redis.setresp(3) return redis.call('get', 'missing')
redis.setresp(3) return type(redis.call('get', 'missing'))
redis.setresp(3) return redis.call('mget', 'missing', 'missing')
redis.setresp(3) return #redis.call('mget', 'missing', 'missing')
redis.setresp(3) return {true, false}
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) redis.setresp(2) return false
return {true, false}
return {double = 3.5}
return {double = 3}
return {double = 1/0}
return {double = -1/0}
return {double = 0.1}
return {double = 1e20}
return {double = 'x'}
return {big_number = '12345678901234567890'}
return {big_number = '12\r\n34'}
return {big_number = 5}
return {verbatim_string = {format = 'txt', string = 'hello'}}
return {verbatim_string = {format = 'm', string = 'hello'}}
return {verbatim_string = {format = 'markdown', string = 'hello'}}
return {verbatim_string = {string = 'hello'}}
return {verbatim_string = 'x'}
return {map = {a = 1}}
return {map = {}}
return {map = {a = {map = {b = 2}}}}
return {map = {1, 2}}
return {set = {a = true}}
return {set = {}}
return {set = 5}
return {1, {err = 'ERR in'}, {ok = 'fine'}, {double = 1.5}}
return {2^53, 2^62, -2^63, 2^63, 1e300, 1/0, -1/0, 3.999, -3.999, 0/0}
redis.setresp(4)
redis.setresp('3') return false
redis.setresp()
redis.setresp(2, 3)
return redis.sha1hex('')
return {redis.sha1hex('abc'), redis.sha1hex(5), redis.sha1hex({})}
return redis.sha1hex()
return redis.sha1hex('a', 'b')
return redis.log(redis.LOG_DEBUG, 'x')
return redis.log(redis.LOG_WARNING, 'x', 5, {})
redis.log()
redis.log(1)
redis.log('x', 'y')
redis.log(10, 'y')
redis.log(-1, 'y')
return redis.replicate_commands()
return redis.set_repl(redis.REPL_ALL)
return redis.set_repl(redis.REPL_NONE)
redis.set_repl()
redis.set_repl(5)
redis.set_repl('x')
return redis.breakpoint()
return redis.debug('x')
return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING, redis.REPL_ALL, redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA}
return redis.acl_check_cmd('get', 'x')
return redis.acl_check_cmd('nosuch')
return redis.acl_check_cmd()
return redis.acl_check_cmd({})
local t = {} for k, v in pairs(_G) do if k ~= '__redis__err__handler' and k ~= 'os' then t[#t + 1] = k .. ':' .. type(v) end end table.sort(t) return t
local t = {} for _, l in ipairs({'string', 'table', 'math', 'bit', 'cjson', 'cmsgpack', 'struct', 'redis', 'coroutine'}) do for k, v in pairs(_G[l]) do t[#t + 1] = l .. '.' .. k .. ':' .. type(v) .. (type(v) == 'string' and v or '') end end table.sort(t) return t
return {_VERSION, _G == _G._G}
local t = {} t[1] = t return t
#!lua
  return 1
#!lua flags=no-writes
  return redis.call('get', KEYS[1])
#!lua flags=no-writes,allow-stale,allow-oom,no-cluster,allow-cross-slot-keys
  return 2
#!lua flags=no-writes,nosuch
  return 2
#!lua flags=
  return 2
#!lua nosuch=1
  return 2
#!python
  return 2
#!lua
#!
  return 1
#!lua
  return foo
return 1, 2, 3
return redis.call('lrange', KEYS[1], 0, -1), 5
