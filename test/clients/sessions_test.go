//go:build long

package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// Users of Spring Session and of connect-redis stay logged in while each node is killed, and can log out. Only the configuration of
// the applications' clients is changed, to Cluster mode.
func TestSessionsInClusterMode(t *testing.T) {
	need.NodeModules(t, suite.ClientsDir())
	t.Run("nodes", func(t *testing.T) { keepSessions(t, atNodes(t, emulated...)) })
	t.Run("agent", func(t *testing.T) { keepSessions(t, atAgent(t, emulated...)) })
}

// expireCommands keeps Lettuce from sending a save that has timed out when its node returns: see docs/guide/connect.md.
const expireCommands = `package app;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.TimeoutOptions;
import java.time.Duration;
import org.springframework.boot.data.redis.autoconfigure.LettuceClientOptionsBuilderCustomizer;
import org.springframework.stereotype.Component;

@Component
class Expiry implements LettuceClientOptionsBuilderCustomizer {
    @Override
    public void customize(ClientOptions.Builder options) {
        options.timeoutOptions(TimeoutOptions.enabled(Duration.ofMillis(1500)));
    }
}
`

func keepSessions(t *testing.T, s site) {
	spring := suite.FrameworkFiles(t, "Spring Boot")
	settings := "spring.data.redis.cluster.nodes=" + strings.Join(s.addrs, ",") + "\nspring.data.redis.password=" + password
	if s.agent == nil { // or Lettuce waits long for a dead node
		replace(t, spring, "application.properties", "timeout=12s", "timeout=2s")
		settings += "\nspring.data.redis.lettuce.cluster.refresh.period=1s"
		spring["Expiry.java"] = expireCommands
	}
	replace(t, spring, "application.properties", "spring.data.redis.host=127.0.0.1\nspring.data.redis.port=6379", settings)
	express := suite.FrameworkFiles(t, "Express")
	roots := "{ url: 'redis://" + strings.Join(s.addrs, "' }, { url: 'redis://") + "' }"
	replace(t, express, "app.js", "{ createClient }", "{ createCluster }")
	replace(t, express, "app.js", "createClient({ url: 'redis://127.0.0.1:6379',",
		"createCluster({ rootNodes: ["+roots+"], defaults: { password: '"+password+"' },")

	port := s.Base + 4 // between those of the nodes and of the agent
	suite.StartFrameworkFrom(t, "Spring Boot", "", port, spring)
	suite.StartFrameworkFrom(t, "Express", "node app.js", port+1, express)
	var visitors []*suite.Visitor
	var workers []worker
	for i, name := range []string{"Spring Boot", "Express"} {
		v := suite.LogIn(t, name, port+i)
		visitors = append(visitors, v)
		workers = append(workers, worker{Counter: suite.Count(t, name, func(context.Context, string) (int64, error) { return visit(v) })})
	}
	goOn(t, workers)
	s.killInTurn(t, workers)
	s.checkCounts(t, workers)

	for i, v := range visitors {
		workers[i].Input.Close()
		<-workers[i].Ended
		v.LogOut(t)
	}
	if left := suite.MustDo(t, s.Nodes[0], "KEYS", "*").([]any); len(left) > 0 {
		t.Errorf("after the logouts, the cluster holds %q", left)
	}
}

// visit loads the page, and returns the number of visits that the session has counted.
func visit(v *suite.Visitor) (visits int64, err error) {
	page, err := v.Load()
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(page, "ada %d", &visits); err != nil {
		return 0, fmt.Errorf("%s a session to %.200q", suite.WentBack, page)
	}
	return visits, nil
}

// replace changes a text that must be in one of the files.
func replace(t *testing.T, files map[string]string, file, old, text string) {
	t.Helper()
	if !strings.Contains(files[file], old) {
		t.Fatalf("%s does not have %q", file, old)
	}
	files[file] = strings.Replace(files[file], old, text, 1)
}
