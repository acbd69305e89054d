package suite

import (
	"fmt"
	"net/http"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// WaitLogin waits until the application of a Compose stack answers and its agent is ready.
func WaitLogin(t *testing.T, stack *harness.Stack) {
	t.Helper()
	wait.For(t, func() error {
		if health, err := stack.Inspect("agent", "{{.State.Health.Status}}"); health != "healthy" {
			return fmt.Errorf("the agent is %q: %v\n%s", health, err, stack.Log("agent"))
		}
		_, err := Fetch(stack.Login, http.StatusOK)
		return err
	})
}
