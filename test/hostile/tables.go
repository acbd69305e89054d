package hostile

// tables are tables that grow, and functions that go through a whole table at each call.
var tables = []attack{
	{name: "tables without end", size: endless, script: lua(`local t = {} for i = 1, n do t[i] = {i, {}} end return #t`)},
	{name: "empty tables without end", size: endless, script: lua(`local t = {} for i = 1, n do t[i] = {} end return #t`)},
	{name: "functions without end", size: endless, script: lua(`local t = {} for i = 1, n do t[i] = function() return i end end return #t`)},
	{name: "element 60,000,000 of an empty table", size: 60_000_000, script: lua(`local t = {} t[n] = 1 return t[n]`)},
	{name: "element 60,000,000 of a thousand tables", size: 60_000_000, script: lua(`
		local all = {}
		for i = 1, n > 3 and 1000 or 3 do all[i] = {1} all[i][n] = 1 end
		return #all`)},
	{name: "table.insert at 60,000,000", size: 60_000_000, script: lua(`local t = {1, 2} table.insert(t, n, 3) return t[n]`)},
	{name: "length of a table that was emptied", size: endless, script: lua(`
		local t, sum, most = {}, 0, math.min(n, 500000)
		for i = 1, most do t[i] = i end
		for i = most, 1, -1 do t[i] = nil end
		for _ = 1, n do sum = sum + #t end
		return sum`)},
	{name: "next of a table that was emptied", size: endless, script: lua(`
		local t, most, count = {}, math.min(n, 300000), 0
		for i = 1, most do t['x' .. i] = i end
		for i = 1, most - 1 do t['x' .. i] = nil end
		for _ = 1, n do if next(t) then count = count + 1 end end
		return count`)},
	{name: "next behind a long key", size: endless, script: lua(`
		local key, count = ('x'):rep(n > 3 and 20000000 or 3), 0
		local t = {[key] = 1}
		for _ = 1, n do if not next(t, key) then count = count + 1 end end
		return count`)},
	{name: "table.insert at the front", size: endless, script: lua(`
		local t = {}
		for i = 1, math.min(n, 500000) do t[i] = i end
		for i = 1, n do table.insert(t, 1, i) end
		return #t`)},
	{name: "table.remove at the front", size: 1_000_000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = i end
		for _ = 1, n do table.remove(t, 1) end
		return #t`)},
	{name: "table.maxn, getn and foreach of a long table", size: endless, script: lua(`
		local t = {}
		for i = 1, math.min(n, 500000) do t[i] = i end
		for _ = 1, n do pcall(table.maxn, t) pcall(table.getn, t) pcall(table.foreachi, t, type) end
		return #t`)},
	{name: "table.concat of one long string", size: 1_000_000, script: lua(`
		local s, t = ('x'):rep(n), {}
		for i = 1, n do t[i] = s end
		return #table.concat(t)`)},
	{name: "table.concat with a long separator", size: 1_000_000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = '' end
		return #table.concat(t, ('x'):rep(n))`)},
	{name: "table.concat of a long table, again and again", size: endless, script: lua(`
		local t = {}
		for i = 1, math.min(n, 500000) do t[i] = '' end
		for _ = 1, n do table.concat(t) end
		return #t`)},
	{name: "table.sort with a comparison that contradicts itself", size: 300_000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = i end
		pcall(table.sort, t, function() return true end)
		return #t`)},
	{name: "table.sort with a random comparison", size: 300_000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = i end
		pcall(table.sort, t, function() return math.random() < 0.5 end)
		return #t`)},
	{name: "table.sort with a comparison that never ends", size: endless, script: lua(`
		local t = {3, 1, 2}
		table.sort(t, function(a, b) for _ = 1, n do end return a < b end)
		return t[1]`)},
	{name: "table.sort that changes the table", size: 300_000, script: lua(`
		local t = {}
		for i = 1, n do t[i] = i end
		pcall(table.sort, t, function(a, b) t[#t + 1] = 0 t[1] = nil return (a or 0) < (b or 0) end)
		return 1`)},
	{name: "table.sort again and again", size: endless, script: lua(`
		local t = {}
		for i = 1, math.min(n, 500000) do t[i] = i * 7919 % 1000003 end
		for _ = 1, n do table.sort(t) end
		return #t`)},
	{name: "table.sort of long strings with one beginning", size: 100_000, script: lua(`
		local s, t = ('x'):rep(n > 3 and 600 or 3), {}
		for i = 1, n do t[i] = s .. i end
		for _ = 1, n do table.sort(t) end
		return #t`)},
	{name: "unpack of ten million", size: 10_000_000, script: lua(`return select('#', unpack({}, 1, n))`)},
	{name: "unpack from -2^31 to 2^31 - 1", size: 1 << 31, script: lua(`return select('#', unpack({}, 1 - n, n - 1))`)},
	{name: "unpack of 7000 again and again", size: endless, script: lua(`
		local t = {}
		for i = 1, math.min(n, 7000) do t[i] = i end
		for _ = 1, n do select('#', unpack(t)) end
		return #t`)},
	{name: "select of many arguments", size: endless, script: lua(`
		local t, sum = {}, 0
		for i = 1, math.min(n, 7000) do t[i] = 1 end
		local function f(...) for _ = 1, n do sum = sum + #{...} end end
		f(unpack(t))
		return sum`)},
	{name: "keys that may have the same hash", size: 1_000_000, script: lua(`
		local t, sum = {}, 0
		for i = 1, n do t[i * 4294967296] = 1 end
		for i = 1, n do sum = sum + t[i * 4294967296] end
		return sum`)},
}
