package agent

import "testing"

// A node that refuses some of the subscriptions sends no positions, but it may send messages for the others.
func TestMessageBeforePositions(t *testing.T) {
	var none positions
	if !none.note("n1", 1, Subscription{}) {
		t.Error("the message is dropped")
	}
}
