return table.concat({1, 2, 3})
return {table.concat({1, 'a', 2.5}, ', '), table.concat({}, 'x'), table.concat({1, 2, 3}, '-', 2), table.concat({1, 2, 3}, '-', 2, 2), table.concat({1, 2, 3}, '-', 3, 2)}
return table.concat({1, 2}, 5)
return table.concat({1, 2}, {})
return table.concat('x')
return table.concat({1, 2}, ',', 1, 5)
local t = {1, 2, 3} table.insert(t, 4) table.insert(t, 1, 0) table.insert(t, 3, 'x') return t
local t = {1, 2, 3} table.insert(t, 10, 'x') return {#t, t[10]}
local t = {1, 2, 3} table.insert(t, 0, 'x') return {t[0], t[1], t[2], t[3], t[4]}
local t = {1, 2, 3} table.insert(t, -1, 'x') return {t[-1], t[0], t[1], t[2], t[3], t[4]}
local t = {} table.insert(t, nil) return #t
local t = {} table.insert(t)
local t = {} table.insert(t, 1, 2, 3)
table.insert(nil, 1)
table.insert({}, 'a', 1)
local t = {1, 2, 3} return {table.remove(t), table.remove(t, 1), #t, t[1]}
local t = {1, 2, 3} return {tostring(table.remove(t, 5)), #t, tostring(table.remove({})), select('#', table.remove({}))}
local t = {1, 2, 3} return {tostring(table.remove(t, 0)), tostring(table.remove(t, 4)), #t}
local t = {5, 3, 1, 4, 2} table.sort(t) return t
local t = {5, 3, 1, 4, 2} table.sort(t, function(a, b) return a > b end) return t
local t = {'b', 'a', 'B', 'aa', '', 'a\0'} table.sort(t) return t
local t = {} for i = 1, 100 do t[i] = {i % 7, i} end table.sort(t, function(a, b) return a[1] < b[1] end) local r = {} for i = 1, 100 do r[i] = t[i][2] end return r
local t = {} for i = 1, 1000 do t[i] = (i * 7919) % 1009 end table.sort(t) return t
local t = {3, 1, 'x'} table.sort(t)
local t = {{}, {}} table.sort(t)
local t = {1, 2, 3, 4, 5} table.sort(t, function(a, b) return true end)
local t = {3, 2, 1, 5, 4} table.sort(t, function(a, b) return false end) return t
local t = {3, 2, 1} table.sort(t, 5)
local t = {3, 2, 1, nil, 5} return pcall(table.sort, t)
local c = {} local t = {4, 3, 2, 1} table.sort(t, function(a, b) c[#c + 1] = a .. b return a < b end) return c
return {table.getn({1, 2, 3}), table.maxn({1, 2, [10] = 3, [2.5] = 1}), table.maxn({})}
table.setn({}, 1)
local r = {} table.foreach({1, 2, 3}, function(k, v) r[#r + 1] = k * v end) return r
return table.foreach({1, 2, 3}, function(k, v) if v == 2 then return 'found' end end)
return table.foreachi({1, 2, 3}, function(k, v) if v == 2 then return 'found' .. k end end)
return {unpack({1, 2, 3})}
return {unpack({1, 2, 3}, 2)}
return {unpack({1, 2, 3}, 2, 5), 'x'}
return {select('#', unpack({1, 2, 3}, 2, 5)), select('#', unpack({}, 1, 0)), select('#', unpack({n = 3}))}
local t = {} for i = 1, 7000 do t[i] = i end return select('#', unpack(t))
local t = {} for i = 1, 9000 do t[i] = i end return select('#', unpack(t))
local t = {} for i = 1, 7900 do t[i] = i end return select('#', unpack(t))
return {next({}), next({5}), next({a = 1})}
return next({}, 'x')
return {next({1, 2}, 1)}
return {next({1, 2}, 2)}
return {rawget({5}, 1), rawequal('a', 'a'), rawequal({}, {}), #rawset({}, 1, 2)}
rawget(5, 1)
rawset({}, nil, 1)
return {select(2, 'a', 'b', 'c')}
return {select(-1, 'a', 'b', 'c')}
return {select(10, 'a'), 'x'}
return {select('2', 'a', 'b')}
return select('x')
return collectgarbage('count') >= 0
return {collectgarbage(), collectgarbage('collect'), collectgarbage('stop'), collectgarbage('restart')}
return collectgarbage('x')
return {math.floor(2.7), math.floor(-2.7), math.ceil(2.1), math.abs(-5), math.max(1, 5, 3), math.min(1, -5, 3), math.sqrt(16), math.pow(2, 10), math.fmod(-7, 3), math.fmod(7, -3)}
return {tostring(math.pi), tostring(math.huge), tostring(-math.huge), tostring(math.exp(1)), tostring(math.log(10)), tostring(math.log10(1000)), tostring(math.log(0)), tostring(math.log(8, 2))}
return {tostring(math.sin(1)), tostring(math.cos(1)), tostring(math.tan(1)), tostring(math.asin(1)), tostring(math.acos(0.5)), tostring(math.atan(1)), tostring(math.atan2(1, -1)), tostring(math.sinh(1)), tostring(math.cosh(1)), tostring(math.tanh(1)), tostring(math.deg(1)), tostring(math.rad(180))}
return {tostring(math.modf(3.7)), tostring(select(2, math.modf(-3.25))), tostring(math.modf(1/0)), tostring(select(2, math.modf(1/0))), math.frexp(8), select(2, math.frexp(8)), math.ldexp(0.5, 4), tostring(math.mod(7, 3))}
return math.floor('x')
return math.floor()
return math.max()
return {math.floor('5.5'), math.max('3', 2)}
math.randomseed(42) local t = {} for i = 1, 20 do t[i] = math.random(1000) end for i = 1, 5 do t[#t + 1] = tostring(math.random()) t[#t + 1] = math.random(5, 10) end return t
math.randomseed(-1) return math.random(2^31 - 1)
math.randomseed(0) return math.random(2^31 - 1)
return math.random(0)
return math.random(5, 1)
return math.random(1, 2, 3)
return math.randomseed()
local t = {} for _, a in ipairs({0, 1, -1, 255, 2^31, 2^32, -2^31, 1.5, 2.5, 12345678901, 0xffffffff}) do for _, f in ipairs({'tobit', 'bnot', 'bswap', 'tohex'}) do t[#t + 1] = bit[f](a) end for _, b in ipairs({0, 1, 4, 31, 33, -1}) do for _, f in ipairs({'band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol', 'ror', 'tohex'}) do t[#t + 1] = bit[f](a, b) end end end return t
return {bit.band(1, 3, 5), bit.bor(1, 2, 4), bit.tohex(255, 2), bit.tohex(255, -4), bit.tohex(-1, 20), bit.band('3', 1)}
return bit.band()
return bit.band('x')
return bit.bnot({})
local co = coroutine.create(function(a, b) local c = coroutine.yield(a + b) return c * 2 end) return {coroutine.resume(co, 1, 2), coroutine.status(co), select(2, coroutine.resume(co, 10)), coroutine.status(co), select(2, coroutine.resume(co))}
local f = coroutine.wrap(function() for i = 1, 3 do coroutine.yield(i) end end) return {f(), f(), f()}
local f = coroutine.wrap(function() error('x') end) return f()
local f = coroutine.wrap(function() error({err = 'ERR mine'}) end) return f()
local f = coroutine.wrap(function() return 1 end) f() f()
local co = coroutine.create(function() error('x') end) return {select(2, coroutine.resume(co)), coroutine.status(co)}
local co = coroutine.create(function() return redis.call('echo', 'hi') end) return {coroutine.resume(co)}
local co = coroutine.create(function() local x return x.y end) return {coroutine.resume(co)}
return {tostring(coroutine.running()), coroutine.status(coroutine.create(type))}
coroutine.resume(5)
coroutine.create(5)
coroutine.yield(1)
local co co = coroutine.create(function() return coroutine.resume(co) end) return {coroutine.resume(co)}
local r = {} for _, n in ipairs({7990, 7998, 7999, 8000, 8001}) do r[#r + 1] = tostring(pcall(unpack, {}, 1, n)) r[#r + 1] = tostring(pcall(string.byte, ('x'):rep(n), 1, -1)) r[#r + 1] = tostring(pcall(cmsgpack.unpack, ('\1'):rep(n))) end return r
