package need

import "runtime/debug"

// FewerCollections is for TestMain. Short random tests make much garbage beside a small heap, so collecting it less often saves up
// to a quarter of their processor time. Long ones keep the default, because their histories are large.
func FewerCollections() {
	if !IsLong {
		debug.SetGCPercent(400)
	}
}
