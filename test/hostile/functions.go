package hostile

import (
	"slices"

	"holdfast/test/kit/harness"
)

// libraries are function libraries that are hostile while they are loaded, or that try to remember something from call to call.
// Their function is f.
var libraries = []attack{
	{name: "load for ever", size: endless, send: loadLibrary, script: lua(`
		for i = 1, n do end
		redis.register_function('f', function() return 1 end)`)},
	{name: "load as slowly as possible", size: 300_000, send: callOften, script: lua(`
		for i = 1, n do end
		redis.register_function('f', function() return 1 end)`)},
	{name: "fill memory while loading", size: 1 << 30, send: loadLibrary, script: lua(`
		local s = ('x'):rep(n)
		redis.register_function('f', function() return #s end)`)},
	{name: "describe a function at length", size: 3 << 20, send: loadLibrary, script: lua(`
		redis.register_function{function_name = 'f', callback = function() return 1 end, description = ('x'):rep(n)}`)},
	{name: "register functions without end", size: endless, send: loadLibrary, script: lua(`
		for i = 1, n do redis.register_function('f' .. i, function() return i end) end
		redis.register_function('f', function() return 1 end)`)},
	{name: "load a large library", size: 900_000, send: callOften, script: nested("redis.register_function('f', function() return 1 end) --", "x", "", "", "")},
	{name: "cache much in each call", size: 8 << 20, send: callOften, script: lua(`
		local kept = {}
		redis.register_function('f', function(keys) kept[keys[1]] = kept[keys[1]] or ('x'):rep(n) return #kept[keys[1]] end)`)},
	{name: "cache a long chain of tables", size: 2_000_000, send: loadLibrary, script: lua(`
		local chain
		redis.register_function('f', function() if not chain then for i = 1, n do chain = {chain} end end return 1 end)`)},
	{name: "share a cache with functions that never end", size: endless, send: callOften, script: lua(`
		local cache
		for i = 1, 100 do redis.register_function('g' .. i, function() for i = 1, n do end return cache end) end
		redis.register_function('f', function() cache = cache or n > 3 or nil return 1 end)`)},
	{name: "write what the library remembers", size: 4, send: loadLibrary, script: lua(`
		local calls, last = 0, {}
		redis.register_function('f', function(keys)
			for i = 4, n do
				calls = calls + 1
				last[calls] = math.random()
			end
			redis.call('set', keys[1], calls .. ' ' .. #last)
			return calls
		end)`)},
	{name: "change what other functions see", size: endless, send: loadLibrary, script: lua(`
		local loading, shared = redis, {}
		redis.register_function('f', function(keys)
			for _, t in ipairs({loading, redis, _G, string, getmetatable(''), getmetatable(_G)}) do
				pcall(rawset, t, 'left', 'behind') pcall(setmetatable, t, shared) pcall(table.insert, t, 'behind')
			end
			pcall(loading.register_function, 'g', function() end)
			return rawget(_G, 'left') == nil and loading.register_function ~= nil
		end)`)},
}

// loadLibrary loads the script as a library, and calls its function.
func loadLibrary(c *harness.Conn, script, key string) (any, error) {
	if _, err := c.Do("FUNCTION", "LOAD", "REPLACE", "#!lua name=hostile\n"+script); err != nil {
		return nil, err
	}
	return c.Do("FCALL", "f", "1", key)
}

// callOften loads the script as a library, and calls its function many times in one pipeline.
func callOften(c *harness.Conn, script, key string) (any, error) {
	if _, err := c.Do("FUNCTION", "LOAD", "REPLACE", "#!lua name=hostile\n"+script); err != nil {
		return nil, err
	}
	return last(c.Pipeline(slices.Repeat([][]string{{"FCALL", "f", "1", key}}, inPipeline)...))
}
