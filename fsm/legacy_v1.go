package fsm

// setInAnyVersion is setCommand, which before setConditions does not know those options.
func setInAnyVersion(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(setConditions) && conditionVersion(args) == setConditions {
		return nil, ErrSyntax
	}
	return setCommand(tx, args)
}

// encodingV1 returns what an encoding is called before listpackNames.
func encodingV1(v value, name string) string {
	if name == "listpack" {
		switch v.(type) {
		case *list:
			return "quicklist"
		case *set:
			return "hashtable"
		}
	}
	return name
}
