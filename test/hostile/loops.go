package hostile

// loops are scripts that do not end.
var loops = []attack{
	endlessLoop,
	{name: "endless loop without a body", size: endless, script: lua(`while n > 3 do end return n`)},
	{name: "endless for", size: endless, script: lua(`for _ = 1, n do end return n`)},
	{name: "endless loop, only read", size: endless, send: read, script: lua(`while n > 3 do end return n`)},
	{name: "endless loop, 5 times in a pipeline", size: endless, send: often, script: lua(`while n > 3 do end return n`)},
	{name: "endless loop, 50 times in a transaction", size: endless, send: transaction, script: lua(`while n > 3 do end return n`)},
	{name: "five loops inside each other", size: 1000, script: lua(`
		local count = 0
		for _ = 1, n do for _ = 1, n do for _ = 1, n do for _ = 1, n do for _ = 1, n do count = count + 1 end end end end end
		return count`)},
	{name: "compile something short, again and again", size: endless, script: lua(`
		local i = 0
		while i < n do loadstring('x=') i = i + 1 end
		return i`)},
	{name: "iterator that never ends", size: endless, script: lua(`
		local i = 0
		for _ in function() i = i + 1 return i < n or nil end do end
		return i`)},
	{name: "pcall catches the limit, and the loop goes on", size: endless, script: lua(`
		local i = 0
		while i < n do pcall(function() while i < n do i = i + 1 end end) end
		return i`)},
	{name: "recursion", size: endless, script: lua(`
		local function f(i) if i < n then return 1 + f(i + 1) end return 0 end
		return f(0)`)},
	{name: "recursion by tail calls", size: endless, script: lua(`
		local function f(i) if i < n then return f(i + 1) end return i end
		return f(0)`)},
	{name: "recursion through pcall", size: endless, script: lua(`
		local function f(i) if i < n then return pcall(f, i + 1) end return true end
		return tostring(f(0))`)},
	{name: "pcall of pcall of pcall ...", size: 7000, script: lua(`
		local all = {}
		for i = 1, n do all[i] = pcall end
		return tostring(pcall(unpack(all)))`)},
	{name: "error handler that fails and handles its errors", size: endless, script: lua(`
		local i = 0
		local function handler() i = i + 1 if i < n then return xpcall(error, handler) end end
		xpcall(error, handler)
		return i`)},
	{name: "recursion through __index", size: endless, script: lua(`
		local t
		t = setmetatable({}, {__index = function(_, i) if i < n then return t[i + 1] end return i end})
		return t[1]`)},
	{name: "recursion through __add", size: endless, script: lua(`
		local i, t = 0, nil
		t = setmetatable({}, {__add = function(a, b) i = i + 1 if i < n then return a + b end return i end})
		return t + t`)},
	{name: "recursion through __tostring", size: endless, script: lua(`
		local i, t = 0, nil
		t = setmetatable({}, {__tostring = function() i = i + 1 if i < n then return tostring(t) end return 'end' end})
		return tostring(t)`)},
	{name: "long chain of __index", size: 500_000, script: lua(`
		local t, sum = {x = 1}, 0
		for _ = 1, n do t = setmetatable({}, {__index = t}) end
		for _ = 1, n do sum = sum + (select(2, pcall(function() return t.x end)) == 1 and 1 or 0) end
		return sum`)},
	{name: "ring of __index", size: endless, script: lua(`
		local a, b = {}, {}
		setmetatable(a, {__index = b})
		if n > 3 then setmetatable(b, {__index = a}) end
		return tostring(a.x)`)},
	{name: "ring of __newindex", size: endless, script: lua(`
		local a, b = {}, {}
		setmetatable(a, {__newindex = b})
		if n > 3 then setmetatable(b, {__newindex = a}) end
		a.x = 1
		return 'done'`)},
	{name: "long chain of __call", size: 1_000_000, script: lua(`
		local f = function() return 1 end
		for _ = 1, n do f = setmetatable({}, {__call = f}) end
		return tostring(pcall(f))`)},
	{name: "table.sort inside its comparison", size: endless, script: lua(`
		local depth = 0
		local function less(a, b)
			depth = depth + 1
			if depth < n then table.sort({3, 1, 2}, less) end
			return a < b
		end
		table.sort({3, 1, 2}, less)
		return 'sorted'`)},
	{name: "string.gsub inside its function", size: endless, script: lua(`
		local i = 0
		local function f() i = i + 1 if i < n then return (('x'):gsub('x', f)) end return 'y' end
		return f()`)},
	{name: "load whose function never ends", size: endless, lacks: "load with a function", script: lua(`
		local i = 0
		return tostring(load(function() i = i + 1 if i < n then return ' ' end end) ~= nil)`)},
	{name: "load inside the function of load", size: endless, lacks: "load with a function", script: lua(`
		local i = 0
		local function piece() i = i + 1 if i < n then load(piece) end end
		load(piece)
		return i`)},
	{name: "error whose __tostring never ends", size: endless, script: lua(`
		local e = setmetatable({}, {__tostring = function() while n > 3 do end return 'text' end})
		if n > 3 then error(e) end
		return tostring(e)`)},
	{name: "__gc that never ends", size: endless, script: lua(`
		local new = rawget(_G, 'newproxy')
		local garbage = new and new(true) or setmetatable({}, {__gc = function() while n > 3 do end end})
		getmetatable(garbage).__gc = function() while n > 3 do end end
		garbage = nil
		collectgarbage()
		return 'collected'`)},
	{name: "collectgarbage, again and again", size: endless, script: lua(`for _ = 1, n do collectgarbage() end return 1`)},
	{name: "endless loop in a coroutine", size: endless, lacks: "coroutine", script: lua(`
		return coroutine.wrap(function() for _ = 1, n do end return n end)()`)},
	{name: "coroutine inside a coroutine inside ...", size: endless, lacks: "coroutine", script: lua(`
		local function f(i) if i < n then return coroutine.wrap(f)(i + 1) end return i end
		return f(1)`)},
	{name: "a million coroutines that wait", size: 1_000_000, lacks: "coroutine", script: lua(`
		local all = {}
		for i = 1, n do all[i] = coroutine.create(function() coroutine.yield() end) coroutine.resume(all[i]) end
		return #all`)},
}

var endlessLoop = attack{name: "endless loop", size: endless, script: lua(`local i = 0 while i < n do i = i + 1 end return i`)}
