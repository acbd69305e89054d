package cluster

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// A process that sends no hello may be a member, so its cluster is not known to be lost. An address without a process is
// reported.
func TestSurveyWithoutAnswer(t *testing.T) {
	mute, err := harness.Listen(func(conn net.Conn) { conn.Close() })
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	listening, vacant := mute.Addr().String(), (&testCluster{t: t}).newAddress()
	var unreached []string
	survey := Survey{Join: []string{listening, vacant}, Unreached: func(address string, _ error) { unreached = append(unreached, address) }}
	remains := &Remains{NodeID: "n1", ClusterID: "lost"}
	if err := remains.CheckLost(t.Context(), survey); !strings.Contains(fmt.Sprint(err), "--ignore "+listening) {
		t.Errorf("got %v, want a refusal that names %s", err, listening)
	}
	if !slices.Equal(unreached, []string{vacant}) {
		t.Errorf("unreached: got %v, want %s", unreached, vacant)
	}
	survey.Ignore = []string{listening}
	if err := remains.CheckLost(t.Context(), survey); err != nil {
		t.Errorf("with the address ignored: %v", err)
	}
}
