error({err = 5})
error('a\0b')
error(1.5)
error('x\n\n')
local function f() return error('x') end return f()
local function f() return pcall(error, 'x') and 1 or string.rep() end return f()
return ('x'):gsub('x', error)
return table.sort({1, 2}, error)
return _G[{}]
return _G[5]
return {pcall(table.sort, {3, 1, 2, 4, 5, 6}, function() return true end)}
return table.sort(string)
return tostring(setmetatable({}, {__tostring = function() return 5 end}))
return string.format('%5s|%-5s|%#x|%o|%e|%G|%c|%i', 'a', 'b', 255, 8, 1.5, 1e-10, 65, 3.9)
return string.format('%#g %#.3g %#.0f %#.0e %g %g', 1, 100, 2, 3, 1e5, 1e21)
return loadstring('\27Lua')
return {loadstring('\27Lua')}
return {loadstring('#!x\nreturn 1')}
return select('#', unpack({}, 1, 7990))
local function f(...) return select('#', ...) end return f(1, unpack({}, 1, 7997))
local t = setmetatable({}, {}) getmetatable(t).__index = t return t.x
local t = setmetatable({}, {}) getmetatable(t).__newindex = t t.x = 1
return setmetatable({}, {__index = 'abc'}).len
return setmetatable({}, {__index = 5}).len
return setmetatable({}, {__call = setmetatable({}, {__call = type})})()
return setmetatable({}, {__add = 5}) + 1
for i = 1, 3, 0 do return 1 end return 2
for i = 3, 1, 0 do return 1 end return 2
return {string.byte('abc', 2^53), string.sub('abc', -2^63), string.sub('abc', 2, 2^63), ('x'):rep(-1)}
return {string.find('abc', 'b', -2^63), string.find('abc', '', 10)}
local t = {} t[1 / 0] = 1 t[2^63] = 2 t[-0.0] = 3 return {t[1/0], t[2^63], t[0], table.maxn(t) == 1/0}
local t = {} for i = 0, 40 do t[2^i] = 1 end return #t
return cjson.decode('[1,2,3]')[3] + #cjson.decode('[1,null,3]')
local t = cjson.decode('[1,2,3,4,5]') t[3] = nil t[5] = nil return #t
local t = redis.call('command', 'getkeys', 'mset', 'a', 1, 'b', 2, 'c', 3, 'd', 4, 'e', 5) t[2] = nil t[4] = nil return #t
ARGV[2] = nil return #ARGV
return {cjson.null == cjson.null, cjson.null == nil, type(cjson.null), tostring(cjson.null), pcall(function() return cjson.null.x end)}
return {pcall(coroutine.wrap(function() return coroutine.running() ~= nil, redis.call('ping') end))}
return math.random(0)
math.randomseed(5) return {math.random(100), math.random(-2^31, 2^31 - 1)}
cjson.new().x = 1 return 1
getmetatable('').x = 1
return getmetatable('').__index == string
return {pcall(next, {}, 1)}
return table.foreach({1}, print)
local n = 0 local function f() n = n + 1 local ok, e = coroutine.resume(coroutine.create(f)) if not ok then error(e, 0) end end local ok, e = pcall(f) return {n, e}
local n = 0 local function f() n = n + 1 local ok, e = pcall(f) if not ok then error(e, 0) end end local ok, e = pcall(f) return {n, e}
local n = 0 local function f() n = n + 1 local ok, e = xpcall(f, function(e) return e end) if not ok then error(e, 0) end end local ok, e = pcall(f) return {n, e}
return {select(2, loadstring('\27Lua')), select(2, loadstring('#!x\nreturn 1'))}
return {string.sub('abc', -2^63), string.sub('abc', 2, 2^63), ('x'):rep(-1)}
