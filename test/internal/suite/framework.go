package suite

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"holdfast/test/kit/harness"
)

// AgentPort is where an agent listens by default. The applications have it in their settings.
const AgentPort = "6379"

// StartFramework starts a copy of an application that uses the agent at another address. It ends with the test.
// run is the shell command that starts it at 127.0.0.1:$PORT; for Spring Boot and ASP.NET Core, it has only the arguments.
func StartFramework(t *testing.T, name, run string, port int, agent string) {
	t.Helper()
	files := FrameworkFiles(t, name)
	UseAgent(files, agent)
	StartFrameworkFrom(t, name, run, port, files)
}

// UseAgent edits FrameworkFiles so that they use the agent at another address.
func UseAgent(files map[string]string, agent string) {
	_, agentPort, _ := strings.Cut(agent, ":")
	for file, text := range files {
		files[file] = strings.ReplaceAll(text, AgentPort, agentPort)
	}
}

// StartFrameworkFrom is like StartFramework with FrameworkFiles that the caller has configured.
func StartFrameworkFrom(t *testing.T, name, run string, port int, files map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for file, text := range files {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(filepath.Join(ClientsDir(), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	env := []string{"PORT=" + strconv.Itoa(port)}
	switch name { // An application is compiled before the deadline for its first reply begins.
	case "Go":
		build(t, harness.Root(), nil, "go", "build", "-trimpath", "-o", filepath.Join(dir, "app"), filepath.Join(dir, "main.go"))
	case "Spring Boot":
		run = strings.Join(Java(t, "spring", dir), " ") + " " + run
	case "ASP.NET Core":
		dotnet := filepath.Join(Installed(t, "dotnet"), "lib", "dotnet", "dotnet")
		env = append(env, "HOME="+dir, "DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1",
			"DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1")
		build(t, dir, env, dotnet, "build", "--disable-build-servers", "--output", "out")
		run = dotnet + " out/app.dll " + run
	}
	StartServer(t, name, dir, run, env...)
}

// build runs a compiler in a directory, with further environment variables.
func build(t *testing.T, dir string, env []string, compiler string, arguments ...string) {
	t.Helper()
	command := exec.Command(compiler, arguments...)
	command.Dir = dir
	command.Env = append(command.Environ(), env...)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("build the application: %v\n%s", err, out)
	}
}

// StartServer runs a shell command in a directory, with further environment variables, until the test ends. If the test
// fails, it logs the end of the output.
func StartServer(t *testing.T, name, dir, run string, env ...string) {
	t.Helper()
	var out strings.Builder
	// PHP has several processes. The shell ends all that are in its process group.
	command := exec.CommandContext(t.Context(), "sh", "-c", "trap 'trap \"\" TERM; kill 0; wait' TERM; { "+run+"; } & wait")
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.Dir = dir
	command.Env = append(append(os.Environ(), "PWD="+dir), env...)
	command.Stdout, command.Stderr = &out, &out
	command.SysProcAttr = harness.EndWith(syscall.SIGTERM)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Wait()
		if t.Failed() {
			text := out.String()
			t.Logf("the last lines of %s:\n%s", name, text[max(0, len(text)-3000):])
		}
	})
}

// FrameworkFiles returns the texts of the files of an application, and of those that its framework has in examples/ for users to copy.
func FrameworkFiles(t *testing.T, name string) map[string]string {
	t.Helper()
	dir := strings.ToLower(strings.ReplaceAll(strings.Fields(name)[0], ".", ""))
	paths, err := filepath.Glob(filepath.Join(harness.Root(), "test", "internal", "frameworks", dir, "*.*"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no application for %s: %v", name, err)
	}
	examples, _ := filepath.Glob(filepath.Join(harness.Root(), "examples", dir, "*.*")) // The pattern is valid.
	files := map[string]string{}
	for _, path := range append(paths, examples...) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[filepath.Base(path)] = string(text)
	}
	return files
}
