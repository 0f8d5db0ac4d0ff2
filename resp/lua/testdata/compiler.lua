-- Constructors
local job = {ARGV[1], ARGV[2], prio = tonumber(ARGV[2])} return {#job, job.prio}
return {1, 2, [10] = tonumber('7')}
local function upto(n) local t = {} for i = 1, n do t[i] = i end return table.concat(t, ',') end
  local out = {}
  for _, n in ipairs({1, 49, 50, 51, 100, 101, 25550, 26000}) do
    for _, tail in ipairs({'', ', tonumber("7")', ', unpack(ARGV)', ', x = #ARGV + 1', ', [1] = "first", ...'}) do
      local t = loadstring('return {' .. upto(n) .. tail .. '}')(8, 9)
      out[#out + 1] = {#t, t[1], t[n], t[n + 1]}
    end
  end
  return out
-- The generic for
local n = 0 for k, v in next, {1, 2, 3, 4, 5, 6} do n = n + 1 end return n
local r = {} for k, v in next, {4, 5} do r[k] = v end return r
for k in next, 5 do end
-- Scopes
local call = redis.call local call = function(...) return call(...) end return call('echo', 'x')
local tostring = function(x) return '<' .. tostring(x) .. '>' end return tostring(1)
local t = {} for i = 1, 3 do local x = i t[i] = function() x = x + 1 return x end if i == 2 then break end end return {t[1](), t[1](), t[2]()}
local t, i = {}, 0 repeat local x = i t[#t + 1] = function() return x end i = i + 1 until (function() return x end)() == 2 return {t[1](), t[3]()}
-- The order of evaluation
local a = 1 local function f() a = 10 return 1 end return {a + f(), a}
local a = 1 local function f() a = 10 return 1 end return a .. f()
local t = {} local u = t t.x, t = 1, {} return {u.x, t.x}
-- Arithmetic
local h = 5381 for i = 1, 20 do h = (h * 16777619 + i) % 4294967291 end return h
local a, b = 1, 0.1 return tostring(a % b)
return {math.floor(math.log10(1e15)), math.ceil(math.log10(0.1)), string.format('%.17g', 1.05 ^ 12)}
local z = 0 return {bit.tobit(z / z), bit.tobit(math.sqrt(-1)), bit.tobit(tonumber('nan'))}
-- Calls
local co = coroutine.wrap(function() return coroutine.yield(1) end) co() return co(5)
local function f(n) if n == 0 then return 'done' end return f(n - 1) end return f(300000)
local function f() error('x', 2) end local function g() return f() end return {pcall(g)}
local function f(n) return n == 0 and 0 or 1 + f(n - 1) end return f(15000)
local function f() return 1 + f() end return {xpcall(f, function(e) return 'handled: ' .. e end)}
local n = 0 return {xpcall(error, function() n = n + 1 if n < 3 then error('again', 0) end return n end)}
return {xpcall(error, error)}
return {xpcall(error, 5)}
return select('#', pcall(error, {}))
-- Words and limits of the language
local t = {goto = 1} return t.goto
do end --[==== section
  return 3
return [[a[[b]]
return loadstring('return select("#", ' .. ('1, '):rep(219) .. '1)')()
return loadstring('local x return ' .. ('x or '):rep(20000) .. '7')()
return loadstring('local x = 1 return ' .. ('x + '):rep(100000) .. '7')()
return loadstring('local t = {} t.t = t return type(t' .. ('.t'):rep(100000) .. ')')()
return loadstring('local x = 0 if x == 1 then ' .. ('elseif x == 2 then '):rep(5000) .. 'else return 3 end')()
return {select(2, loadstring('local ' .. ('a, '):rep(200) .. 'a', '=x'))}
return {select(2, loadstring('return ' .. ('('):rep(300), '=x'))}
local names = {} for i = 1, 61 do names[i] = 'v' .. i end names = table.concat(names, ',')
  return {select(2, loadstring('local ' .. names .. ' return function() return ' .. names .. ' end', '=x'))}
return {select(2, loadstring('f\n(1)'))}
return {pcall(loadstring('error("' .. ('x'):rep(100) .. '")'))}
return {load(function() return {} end)}
return {load(function() error('x') end)}
-- Tables
local t, order = {}, {} for i = 1, 40 do t[('k'):rep(i * 3) .. i] = i end for _, v in pairs(t) do order[#order + 1] = v end return order
return cjson.encode({id = 1, name = 'x', data = {a = 1, b = 2}, opts = {1, 2}, timestamp = 5, delay = 0, [7] = true})
local t = setmetatable({}, {__mode = 'v'}) local kept = {} t[1], t[2], t.x, t.y = kept, {}, {}, 'text' collectgarbage()
  return {type(t[1]), type(t[2]), type(t.x), t.y}
local t = setmetatable({}, {__mode = 'k'}) local kept = {} t[kept] = 1 for i = 1, 5 do t[{}] = i end collectgarbage()
  local n = 0 for _ in pairs(t) do n = n + 1 end return n
local t = {} for i = 1, 50 do t[{}] = i end local n = 0 for k in pairs(t) do t[k] = nil collectgarbage() n = n + 1 end return n
-- Coroutines
local co = coroutine.create(function() end) coroutine.resume(co) return {coroutine.resume(co, 1, 2)}
local co co = coroutine.create(function() return coroutine.resume(co, 1, 2) end) return {coroutine.resume(co)}
local a a = coroutine.create(function() return coroutine.wrap(function() return coroutine.status(a), coroutine.resume(a, 1) end)() end) return {coroutine.resume(a)}
local f coroutine.resume(coroutine.create(function() local a = 10 f = function() a = a + 1 return a end error('x') end)) return {f(), f()}
return {pcall(coroutine.wrap(function() for _ in coroutine.yield do end end))}
return string.gfind == string.gmatch
