package tools

import (
	"strings"
	"testing"
)

func TestSecretInPlaceOfItsFileIsNotRepeated(t *testing.T) {
	var r recoverCommand
	r.SecretFile = "hunter2"
	if err := r.checkSecret(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without the secret", err)
	}
}
