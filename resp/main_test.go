package resp

import (
	"testing"

	"holdfast/test/kit/need"
)

func TestMain(m *testing.M) {
	need.FewerCollections()
	m.Run()
}
