package failover

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"

	"holdfast/cmd/node/internal/tools"
)

// shell runs the command of --break or --mend against a node; flag names the flag in errors. The node's id and host are
// passed in environment variables, so that they are never parsed as shell code.
//
// The command runs in its own session, because Ctrl-C must neither abort a repair nor leave a break command racing with
// the repair. Its output goes to a file, because a server started by the command would hold a pipe open. An error only
// names that file, because the output may repeat a password from the command.
func shell(flag, command string, node tools.Member) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(node.Address)
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Env = append(os.Environ(), "DRILL_NODE="+node.ID, "DRILL_HOST="+host)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	var outputFile string
	if output, err := os.CreateTemp("", "holdfast-drill-"); err == nil {
		// If the file for the command's output cannot be created, the command runs anyway, because a full disk must not
		// prevent the repair of a node.
		outputFile = output.Name()
		defer output.Close()
		cmd.Stdout, cmd.Stderr = output, output
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w; its output is in %s", flag, cmp.Or(ctx.Err(), err), cmp.Or(outputFile, os.DevNull))
	}
	os.Remove(outputFile)
	return nil
}
