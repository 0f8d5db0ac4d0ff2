return 1
return
return nil
return true
return false
return 3.99
return -3.99
return 'x'
return {1, 2, 3}
return {1, 2, nil, 4}
return {1, {2, {3, 'x'}}, false, true}
return {}
return {a = 1}
return KEYS
return ARGV
return {KEYS[1], ARGV[1], #KEYS, #ARGV}
return {...}
return function() end
return print
local a, b, c = 1, 2 return {a, b, c == nil}
local a, b = (function() return 1, 2 end)() return {a, b}
local a, b = ((function() return 1, 2 end)()) return {a, tostring(b)}
local t = {(function() return 1, 2 end)()} return t
local t = {(function() return 1, 2 end)(), 10} return t
local t = {} t.a = 1 t['b'] = 2 t[3] = 3 return {t.a, t.b, t[3]}
local t = {1, 2, 3} local i = 1 i, t[i] = i + 1, 20 return {i, t[1], t[2], t[3]}
local t = {1, 2, 3} t[1], t[2], t[3] = t[3], t[1], t[2] return t
local t = {} t.x, t.y = 1 return {t.x, tostring(t.y)}
local t = {} local a a, t.b = 5, 6, 7 return {a, t.b}
local t = {f = {}} function t.f.g(x) return x end function t:h(x) return self == t, x end return {t.f.g(3), t:h(4)}
local function fact(n) if n <= 1 then return 1 end return n * fact(n - 1) end return fact(10)
local function f(...) return select('#', ...), arg end return f(1, nil, nil)
local function f(...) return arg.n end return f(1, nil, nil)
local function f(a, ...) local b, c = ... return {a, b, c} end return f(1, 2, 3, 4)
local s = 0 for i = 1, 10 do s = s + i end return s
local s = 0 for i = 10, 1, -3 do s = s + i end return s
local s = 0 for i = '1', ARGV[2] do s = s + i end return s
local s = 0 for i = 1, 0 do s = s + i end return s
local s = '' for i = 1, 3 do for j = 1, 3 do if j == 2 then break end s = s .. i .. j end end return s
local i = 0 while true do i = i + 1 if i > 5 then break end end return i
local i = 0 repeat local j = i i = i + 1 until j == 5 return i
local t = {} for k, v in pairs({10, 20, 30}) do t[#t + 1] = k .. '=' .. v end return t
local t = {} for k, v in ipairs({10, 20, nil, 30}) do t[#t + 1] = k .. '=' .. v end return t
local t = {} for i = 1, 3 do t[i] = function() return i end end return {t[1](), t[2](), t[3]()}
local n = 0 local function add() n = n + 1 end add() add() return n
local n = 0 local function add() n = n + 1 end pcall(error, 'x') add() return n
local n = 0 local function add() n = n + 1 end pcall(function() add() error({}) end) add() return n
local n = 0 local function add() n = n + 1 end pcall(function() pcall(error) error('x') end) add() return n
local n = 0 local function add() n = n + 1 end pcall(function() local x = nil + 1 end) add() return n
local n = 0 local function add() n = n + 1 end pcall(redis.call, 'nosuch') add() return n
local n = 0 local function add() n = n + 1 end pcall(function() return 1 < 'x' end) add() return n
return 1 and 2
return nil or 'x'
return not nil
return {1 == 1.0, 'a' == 'a', 1 == '1', 'a' < 'b', 'a' < 'B', 'a' <= 'a', '' < 'a', 'a\0b' < 'a\0c'}
return 7 % 3 .. ' ' .. -7 % 3 .. ' ' .. 7 % -3 .. ' ' .. -7 % -3 .. ' ' .. 5.5 % 2
local a, b = -7, 3 return a % b .. ' ' .. a / b .. ' ' .. 2 ^ 10 .. ' ' .. 2 ^ -1 .. ' ' .. -2 ^ 2
return 1 / 0 .. ' ' .. -1 / 0 .. ' ' .. 2 ^ 53
local z = 0 return z / z .. ''
local a = 5 return a % (1 / 0) .. ' ' .. -a % (1 / 0)
return 'a' .. 1 .. 2 .. 0.5
return 1 .. ''
return 0.1 + 0.2 .. ''
return 1e15 .. ' ' .. 1e14 .. ' ' .. 1e100 .. ' ' .. 123456789012345 .. ' ' .. 0.1 .. ' ' .. 1e-5 .. ' ' .. 100000 * 100000
return 3.14159265358979 .. ' ' .. 2^63 .. ' ' .. -0.0 .. ' ' .. 1/3
return 0x10 .. ' ' .. 010 .. ' ' .. 1e2 .. ' ' .. .5 .. ' ' .. 3. .. ''
return '10' + 5 .. ' ' .. '0x10' + 0 .. ' ' .. '010' + 0 .. ' ' .. ' 5 ' * '2' .. ' ' .. '1e2' - 1
return -'2' .. ''
return - -2
return #'abc' + #{1, 2, 3}
return ('x'):rep(3) .. ("%d"):format(5)
return "\65\066\9\\\"\'\a" .. [[
  long]] .. [==[a]]b]==]
return 'line \
  end'
return "a\zb"
-- comments
return 1 -- comment
return --[[ long
  comment ]] 2
return --[==[ ]] ]==] 3
local t = setmetatable({}, {__index = function(t, k) return k .. '!' end}) return {t.a, t[1]}
local t = setmetatable({}, {__index = {a = 5}}) return t.a
local log = {} local t = setmetatable({}, {__newindex = function(t, k, v) log[#log + 1] = k rawset(t, k, v) end}) t.a = 1 t.a = 2 t.b = 3 return log
local s = {} local t = setmetatable({}, {__newindex = s}) t.a = 1 return {s.a, tostring(rawget(t, 'a'))}
local m = {__add = function(a, b) return 'add' end, __concat = function(a, b) return 'cat' end, __eq = function() return true end, __lt = function() return true end, __le = function() return false end, __call = function(self, x) return x end, __len = function() return 42 end, __unm = function() return 'neg' end, __tostring = function() return 'me' end}
  local a, b = setmetatable({}, m), setmetatable({}, m)
  return {a + 1, 1 + a, a + b, a .. 'x', 'x' .. a, 1 .. a, a .. b, a == b, a < b, a <= b, a(7), #a, -a, tostring(a)}
local m = {__mod = function() return 'mod' end, __div = function() return 'div' end, __mul = function() return 'mul' end, __sub = function() return 'sub' end, __pow = function() return 'pow' end}
  local a = setmetatable({}, m) return {a % 1, '1' / a, nil * a, a - {}, true ^ a}
local t = {} t[1.5] = 'a' t[-1] = 'b' t[0] = 'c' t[2^40] = 'd' t[true] = 'e' return {t[1.5], t[-1], t[0], t[2^40], t[true]}
local t = {} t['1'] = 'string' t[1] = 'number' return {t[1], t['1']}
local t = {} for i = 1, 300000 do t[i] = i end return {#t, t[300000], t[262144], t[262145]}
local t = {} for i = 1, 300000 do t[i] = i end for i = 300000, 11, -1 do t[i] = nil end return #t
local t = {} t[5000000] = 1 t[100000] = 2 return {t[5000000], t[100000], #t}
local t = {1, 2, 3, 4} t[#t] = nil t[#t] = nil return {#t, t[#t]}
local t = {1, 2, 3, a = 1, b = 2} for k in pairs(t) do t[k] = nil end return {next(t) == nil, #t}
local t = {1, 2, 3, 4, 5, a = 1} local n = 0 for k in pairs(t) do t[k] = nil n = n + 1 end return n
local t = {1, 2, 3, 4, 5, a = 1} local n = 0 for k in pairs(t) do if k ~= 'a' then t[k] = nil end n = n + 1 end return {n, t.a}
return {#{1, nil, 3}, #{1, 2, nil}, #{nil}, #{nil, 2}, #{n = 1}}
do local x = 1 end return x
return 'abc
return [[abc
break
local x <const> = 1 return x
goto = 1
return 1 +
return )
if true then return 1
local = 5
x = = 2
for i = 1 do end
return 5 5
return 'a' .. ('x'):gsub('x', 'y')
local function f() return 1, 2 end return {'a' .. f(), #{f()}, f() .. f()}
local function f(...) return 'a' .. ... end return f(1, 2)
local t = {} t.x = ('x'):gsub('x', 'y') t[1], t[2], t[3] = (function() return 1, 2, 3 end)() return {t.x, t}
local f pcall(function() local x = 5 f = function() x = x + 1 return x end error('x') end) local y = 1 return {f(), f(), y}
local f pcall(function() local x = 5 f = function() x = x + 1 return x end return x.y.z end) local function g(a, b, c) return f() end return {g(1, 2, 3), f()}
local f, g xpcall(function() local x = 5 f = function() return x end g = function() x = x + 1 end error('x') end, function() g() end) g() return f()
local f local n = 1 pcall(function() local x = 5 pcall(function() local y = 6 f = function() n = n + 1 return x + y + n end error('x') end) x = 7 local z = 1 < 'a' end) n = 10 return {f(), n}
local f pcall(coroutine.wrap(function() local x = 5 f = function() return x end error('x') end)) return f() == nil or f() == 5
local co = coroutine.create(function() local x = 5 pcall(function() coroutine.yield(1) end) return 2 end) return {coroutine.resume(co)}
local function f(x) return x, 9 end local function h(n) local c, d = 7, 8 n = (f(3)) local r = {n} n = #'abc' r[2] = n n = 'a' .. n r[3] = n n, c = f(4), 5 r[4] = n r[5] = c n, c = (f(6)) return {r, n, tostring(c), d} end return h(1)
local function f(x) return x, 9 end local function h(n) local c, d = 7, 8 c, n = f(3) n, c, d = c, f(n) return {n, c, d} end return h(1)
local function h(n) for i = 1, 3 do n = #'abc' end return n end return h(1)
local b, t = 2, {} local function q() local c for i, n in pairs({3, 4}) do c = (2 or t[1]) and b * 3 end return c end return q()
local r = {} for i = 1, 3 do local k = 0 while k < 2 do if false then r = nil end k = k + 1 r[#r + 1] = k end end return r
local r, k = {}, 0 while k < 3 do if nil then r = 1 else r[#r + 1] = k end k = k + 1 end repeat local x = nil or k k = k - 1 r[#r + 1] = x until not true or k == 0 return r
local function f() return 1, 2 end local r = {false or f()} local s = {true and f()} return {#r, #s, not nil, not 1, 'a' and 5, nil and f()}
local a, b = 0, 1 for i = 1, 20 do a, b = b, a + b end return {a, b}
local a, n = 5, 3 n, a = a - n, n return {a, n}
local function f(a, b, n) n, a = a - n, n b, n = n * 2, b a, b, n = b, n, a return {a, b, n} end return f(1, 2, 3)
local t, i = {1, 2, 3}, 1 i, t[i], t[i + 1] = i + 1, t[i + 1], t[i] return {i, t}
local t, i, j = {x = 7}, 1, 2 i = t.z and t.x j = t.x and t.z or i return {tostring(i), tostring(j)}
local function f(n, t) n = t and 5 t = n or 6 local a = 1 a = n == nil a = a and n return {tostring(n), tostring(t), tostring(a)} end return f(1)
local n = 0 local function f() n = n + 1 local ok, e = coroutine.resume(coroutine.create(f)) if not ok then error(e, 0) end end local ok, e = pcall(f) return {n > 190, n < 210, e}
