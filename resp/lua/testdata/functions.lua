#!lua name=mylib
  redis.register_function('f', function(keys, args) return {keys[1], args[1], #keys, #args} end)
  redis.register_function{function_name='g', callback=function(keys, args) return redis.call('echo', keys[2]) end, flags={'no-writes'}, description='what it does'}
  redis.register_function('bad', function() return nosuch end)
  redis.register_function('err', function() return redis.call('nosuch') end)
  redis.register_function('write', function() foo = 1 end)
  redis.register_function('keys', function() return KEYS end)
  redis.register_function('reg', function() return redis.register_function('x', function() end) end)
  redis.register_function('rnd', function() math.randomseed(5) return math.random(100) end)
  redis.register_function('args', function(...) return select('#', ...) end)
FCALL f
FCALL g
FCALL bad
FCALL err
FCALL write
FCALL keys
FCALL reg
FCALL rnd
FCALL args
FCALL nosuch
#!lua name=lib2
  local function helper(x) return x .. '!' end
  local redis = redis
  local n = 0
  redis.register_function('f', function(keys) n = n + 1 return helper(keys[1]) end)
  redis.register_function('old', function() return redis.call('echo', 'x') end)
FCALL f
FCALL old
#!lua
  return 1
#!lua name=
  return 1
#!lua name=a-b
  return 1
#!lua name=a name=b
  return 1
#!lua name=a x=5
  return 1
#!python name=a
  return 1
#!lua name=a
return 1
#!lua name=a
  return 1
#!lua name=a
  return foo
#!lua name=a
  x =
#!lua name=a
  foo = 1
#!lua name=a
  redis.call('get', 'x')
#!lua name=a
  return redis.pcall
#!lua name=a
  error('x')
#!lua name=a
  error({err = 'MINE x'})
#!lua name=a
  math.random()
#!lua name=a
  redis.register_function()
#!lua name=a
  redis.register_function('a')
#!lua name=a
  redis.register_function('a', 5)
#!lua name=a
  redis.register_function({}, function() end)
#!lua name=a
  redis.register_function('a-b', function() end)
#!lua name=a
  redis.register_function('a', function() end)
  redis.register_function('a', function() end)
#!lua name=a
  redis.register_function{}
#!lua name=a
  redis.register_function{function_name = 'a'}
#!lua name=a
  redis.register_function{callback = function() end}
#!lua name=a
  redis.register_function{function_name = {}}
#!lua name=a
  redis.register_function{callback = 5}
#!lua name=a
  redis.register_function{description = {}}
#!lua name=a
  redis.register_function{flags = 5}
#!lua name=a
  redis.register_function{flags = {'x'}}
#!lua name=a
  redis.register_function{nosuch = 5}
#!lua name=a
  redis.register_function{[1.5] = 5}
#!lua name=a
  redis.register_function{[{}] = 5}
#!lua name=a
  redis.register_function('a', 1, 2)
#!lua name=a
  redis.log(redis.LOG_NOTICE, 'x') redis.register_function('a' .. redis.REDIS_VERSION_NUM, function() end)
#!lua name=a
  redis.register_function('a', function() return {redis.REDIS_VERSION, type(redis.sha1hex)} end)
FCALL a
#!lua name=a
  redis.register_function(5, tostring)
FCALL 5
#!lua name=a
  redis.register_function('a', function() error('x') end)
FCALL a
#!lua name=a
  redis.register_function('a', function() return _G end) local t = setmetatable({}, {__index = _G}) t.x = 5
FCALL a
