package agentproto

// Command is the RESP command that carries every request.
const Command = "AGENT"

// The names of the requests, which are the subcommands of AGENT.
const (
	NameKeepalive = "PULSE"
	NamePing      = "PING"
	NameResume    = "RESUME"
	NameOpen      = "OPEN"
	NameTicket    = "TICKET"
	NameRegister  = "REGISTER"
	NameRenew     = "RENEW"
	NameEnd       = "END"
	NameReady     = "READY"
	NameProbe     = "TRIAL"
	NameWrite     = "WRITE"
	NameRead      = "READ"
	NameTouch     = "TOUCH"
	NamePublish   = "PUBLISH"
	NameCall      = "CALL"
	NameAwait     = "AWAIT"
	NameListen    = "LISTEN"
	NameSettle    = "SETTLE"
	NameReport    = "REPORT"
	NameClients   = "CLIENTS"
	NameMigration = "MIGRATION"
	NameReceivers = "RECEIVERS"
)

// Args returns the command line of the request with that name and message.
func Args(name string, message []byte) [][]byte {
	return [][]byte{[]byte(Command), []byte(name), message}
}
