package hostile

// traces are scripts that try to leave something behind for the next script. TestTraces looks for
// it.
var traces = []attack{
	{name: "set fields of libraries", size: endless, script: lua(`
		for _, library in ipairs({_G, string, table, math, redis, cjson, cmsgpack, struct, bit}) do
			pcall(function() library.left = 'behind' end)
			pcall(function() library[1] = 'behind' end)
			pcall(rawset, library, 'left', 'behind')
			pcall(rawset, library, 1, 'behind')
		end
		return 1`)},
	{name: "table.insert into libraries", size: endless, script: lua(`
		for _, library in ipairs({_G, string, table, math, redis, cjson, cmsgpack, struct, bit}) do
			pcall(table.insert, library, 'behind')
			pcall(table.insert, library, 1, 'behind')
		end
		return 1`)},
	{name: "replace functions of libraries", size: endless, script: lua(`
		for name, library in pairs({rep = string, format = string, call = redis, random = math, concat = table, type = _G, pcall = _G}) do
			local function other() return 'behind' end
			pcall(function() library[name] = other end)
			pcall(rawset, library, name, other)
		end
		return 1`)},
	{name: "set metatables of libraries", size: endless, script: lua(`
		local meta = {__index = function() return 'behind' end, __newindex = function() end}
		for _, library in ipairs({_G, string, table, math, redis, cjson, cmsgpack, struct, bit}) do
			pcall(setmetatable, library, meta)
			pcall(setmetatable, library, nil)
		end
		return 1`)},
	{name: "change the metatables that are there", size: endless, script: lua(`
		for _, value in ipairs({'', _G, string, math, redis, 1, true, type, cjson.null or 1}) do
			local meta = getmetatable(value)
			for _, name in ipairs({'left', '__index', '__newindex', '__metatable', '__tostring', '__eq', '__call', '__len'}) do
				pcall(function() meta[name] = function() return 'behind' end end)
				pcall(rawset, meta, name, function() return 'behind' end)
			end
			pcall(function() meta.__index.left = 'behind' end)
			pcall(table.insert, meta, 'behind')
		end
		return 1`)},
	{name: "global variables", size: endless, script: lua(`
		pcall(function() left = 'behind' end)
		pcall(function() KEYS = 'behind' end)
		pcall(function() ARGV = {'behind'} end)
		pcall(function() ARGV.left = 'behind' end)
		pcall(function() string = 'behind' end)
		pcall(function() _G._G = {} end)
		pcall(function() loadstring('left = 1 function pcall() end')() end)
		return 1`)},
	{name: "getfenv and setfenv", size: endless, script: lua(`
		local pcall, rawset = pcall, rawset -- setfenv takes the global ones away
		local get, set = rawget(_G, 'getfenv') or _G.getmetatable, rawget(_G, 'setfenv') or setmetatable
		pcall(function() get, set = getfenv, setfenv end)
		for _, f in ipairs({0, 1, 2, type, string.rep, redis.call}) do
			local ok, environment = pcall(get, f)
			pcall(function() environment.left = 'behind' end)
			pcall(rawset, environment, 'left', 'behind')
			pcall(set, f, {left = 'behind'})
		end
		return 1`)},
	{name: "settings of libraries", size: endless, script: lua(`
		pcall(cjson.encode_number_precision, 3)
		pcall(cjson.encode_sparse_array, true, 1, 1)
		pcall(cjson.encode_max_depth, 2)
		pcall(cjson.decode_max_depth, 2)
		pcall(cjson.encode_invalid_numbers, true)
		pcall(cjson.decode_invalid_numbers, false)
		pcall(cjson.encode_keep_buffer, false)
		pcall(redis.setresp, 3)
		pcall(redis.set_repl, redis.REPL_NONE)
		pcall(math.randomseed, 5)
		pcall(collectgarbage, 'stop')
		return 1`)},
	{name: "sort, shorten and empty libraries", size: endless, script: lua(`
		for _, library in ipairs({_G, string, table, math, redis, cjson, cmsgpack, struct, bit}) do
			pcall(table.sort, library, function() return true end)
			pcall(table.remove, library)
			pcall(table.setn, library, 5)
			pcall(table.foreach, library, function(name) library[name] = nil end)
			for name in pairs(library) do pcall(rawset, library, name, nil) end
		end
		return 1`)},
	{name: "change libraries, then exceed a limit", size: endless, script: lua(`
		pcall(rawset, math, 'left', 'behind')
		pcall(table.insert, math, 'behind')
		pcall(cjson.encode_max_depth, 2)
		pcall(redis.setresp, 3)
		while n > 3 do end
		return 1`)},
	{name: "change libraries, then run out of stack", size: endless, script: lua(`
		pcall(rawset, math, 'left', 'behind')
		pcall(cjson.encode_max_depth, 2)
		local function f() return 1 + f() end
		if n > 3 then f() end
		return 1`)},
}
