package fsm

// setInAnyVersion is the handler of SET, and wraps setCommand. Before the cluster version setConditions, it rejects
// IFEQ and the related options as a syntax error.
func setInAnyVersion(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(setConditions) && conditionVersion(args) == setConditions {
		return nil, ErrSyntax
	}
	return setCommand(tx, args)
}

// encodingV1 translates the name of a value's encoding to what OBJECT ENCODING reports before the cluster version
// listpackNames.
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
