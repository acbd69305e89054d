package random

// libraries of functions, at most two of which fit together. FUNCTION LIST has no order in Redis, so each has one
// function.
var libraries = []string{
	"#!lua name=counters\nredis.register_function('count', function(keys, args) if #keys == 0 then return 0 end return redis.pcall('incr', keys[1]) end)",
	"#!lua name=counters\nlocal function by(keys, n) return redis.pcall('incrby', keys[1], n) end\nredis.register_function{function_name='count', callback=function(keys, args) if #keys == 0 then return 0 end return by(keys, 2) end, description='in steps of two'}",
	"#!lua name=readers\nredis.register_function{function_name='show', callback=function(keys, args) return {keys, args, #keys > 0 and redis.pcall('get', keys[1])} end, flags={'no-writes'}}",
	"#!lua name=readers\nredis.register_function{function_name='show', callback=function(keys, args) return keys[1] and redis.call('type', keys[1]) or redis.error_reply('NONE here') end, flags={'no-writes', 'allow-stale'}}",
	"#!lua name=others\nredis.register_function('count', function(keys, args) return 'of the others' end)",
}

// libraryDumps are what FUNCTION DUMP of Redis 7.0 returns for the second and the fourth of them, and for none.
var libraryDumps = []string{
	"\xf5\xc3@\xcd@\xff\x1f#!lua name=counters\x0alocal functi\x14on by(keys, n) return \x06\x04dis.p &\x0bl('incrby', @%\x02[1]`(\x03end\x0a\x80%\x04regis W\x00_\xc0P\x00{\xc0\x08\x00_`v\x00'`w >@M\x04back=\xc0\x1f\xa0v\x09args) if #@`\x08 == 0 the@\x85`\x8c\x000@l \x92`\x0c\xe0\x00\xac\x002`\x83\x08, descrip@\xc9\x00= \xaa\x00  \x8a\x0aps of two'}\x0a\x00\xcc}\xe8\xe4o\x1d\x86\xeb",
	"\xf5\xc3@\xc1@\xd8\x1f#!lua name=readers\x0aredis.registe\x0ar_function{\xc0\x08\x00_`-\x10'show', callback=\xc0\x1e\x13(keys, args) return @\x12\x06[1] and \x12@^@6\x05('type C\xa0\x1e\x03) or\xa0\x1e\x1ferror_reply('NONE here') end, fl\x0eags={'no-writes C\x00' \x87\x0aow-stale'}}\x0a\x00b\xcee\xa4\x8b\x84\x09s",
	"\x0a\x00]\x9b\x5c@\x0f\x7f\xa2\xda",
}

func libraryCode(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("", "x", "#!lua name=counters\nreturn no.such.thing")
	}
	return s.pick(libraries...)
}

func libraryDump(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("", "x", libraryDumps[0][:10])
	}
	return s.pick(libraryDumps...)
}
