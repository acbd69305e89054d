//go:build long

package frameworks

import (
	"bufio"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// pushJobs is a Ruby program, with verbs for Sidekiq's address and options. When its input ends, it pushes jobs from three
// times as many threads as the pool has connections, as the pages of a web server would.
const pushJobs = `
Sidekiq.configure_client { |config| config.redis = { url: 'redis://%s', %s } }
puts 'ready'
$stdout.flush
$stdin.read
Array.new(3 * Sidekiq.redis_pool.size) { Thread.new { Sidekiq::Client.push('class' => 'Letter', 'args' => []) } }.each(&:join)
`

// With the guide's options, pages that push jobs wait through a pause.
func TestSidekiqWaitsThroughPause(t *testing.T) {
	need.Success(t, "ruby", "-rsidekiq", "-e", "")
	options := inGuide(t, "Queues, locks, rate limits and caches", "`(timeout: [^`]*)`")[0]
	d := deploy(t)
	untilPauseCounts(t, func() error {
		ruby := exec.CommandContext(t.Context(), "ruby", "-rsidekiq", "-e", fmt.Sprintf(pushJobs, d.agent.Addr, options))
		var complaints strings.Builder
		ruby.Stderr = &complaints
		input, err := ruby.StdinPipe()
		must(t, err)
		output, err := ruby.StdoutPipe()
		must(t, err)
		must(t, ruby.Start())
		bufio.NewScanner(output).Scan() // If Ruby has failed instead, Wait says so.

		p := beginPause(t, d)
		input.Close()
		_, err = p.finish(t)
		failure := ruby.Wait()
		if err == nil && failure != nil {
			t.Errorf("%v:\n%s", failure, complaints.String())
		}
		return err
	})
}
