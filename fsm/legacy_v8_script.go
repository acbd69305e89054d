package fsm

import "holdfast/fsm/lua"

// The Lua environments before valkeyNames, in which the API has only the name "redis".
var (
	scriptEnvironmentV8   = lua.NewEnvironment(redisLibrary())
	functionEnvironmentV8 = lua.NewLibraryEnvironment(loadingLibrary(redisLibrary()), functionLibrary(redisLibrary()))
)
