package migrate

import (
	"crypto/sha1"
	"fmt"
	"testing"
)

// A script in use outlives any number of scripts that are sent once.
func TestScriptsAreBounded(t *testing.T) {
	var s scripts
	id := scriptID{"app", fmt.Sprintf("%x", sha1.Sum([]byte("kept")))}
	s.learn("app", []byte("kept"), 1, true)
	loads := 0
	for i := range 3 * maxScripts {
		if s.learn("app", fmt.Append(nil, i), 1, true) {
			loads++
		}
		if s.missing(id, 1) != nil {
			t.Fatal("the script is sent again to the server that has it")
		}
	}
	if got := string(s.missing(id, inCluster)); got != "kept" || len(s.known) > maxScripts || loads >= maxScripts {
		t.Errorf("got %q, %d scripts and %d loads", got, len(s.known), loads)
	}
	if s.missing(scriptID{"other", id.hash}, inCluster) != nil {
		t.Error("another user's EVALSHA becomes an EVAL")
	}
}
