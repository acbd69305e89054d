//go:build long

package attack_test

import (
	"bytes"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestExposureOfChart(t *testing.T) {
	suite.UseInstalled(t, "helm")
	deployment{hosts: 3, ownerWays: "resp http files", isContainer: true, start: startChart}.expose(t)
}

// chartObject has the fields of a Secret and of a StatefulSet that a node depends on.
type chartObject struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Template struct {
			Spec struct {
				Containers []struct {
					Env []struct{ Name, Value string }
				}
			}
		}
	}
}

// startChart runs the pods of the chart with its default values, and the sidecar beside the first.
func startChart(s *site) (cli, password string) {
	rendered, err := exec.Command("helm", "template", "holdfast", filepath.Join(harness.Root(), "scripts", "chart")).Output()
	must(s.t, err)
	secrets, variables := map[string]string{}, imageVariables(s.t, "/data")
	for decoder := yaml.NewDecoder(bytes.NewReader(rendered)); ; {
		var object chartObject
		if decoder.Decode(&object) != nil {
			break
		}
		for key, value := range object.Data {
			text, _ := base64.StdEncoding.DecodeString(value)
			secrets[object.Metadata.Name+"/"+key] = string(text)
		}
		for _, container := range object.Spec.Template.Spec.Containers {
			for _, variable := range container.Env {
				variables += " " + variable.Name + "=" + variable.Value
			}
		}
	}
	for file, secret := range map[string]string{"secret": "holdfast/secret", "users.acl": "holdfast-acl/users.acl"} {
		must(s.t, os.WriteFile(filepath.Join(s.dir, file), []byte(secrets[secret]), 0o400))
		must(s.t, os.Chown(filepath.Join(s.dir, file), ownerID, ownerID))
	}
	const hosts = "10.0.0.1,10.0.0.2,10.0.0.3"
	password = secrets["holdfast/password"]
	for _, h := range s.hosts {
		inSite := strings.NewReplacer("$(POD_NAME)", h.Name, "/data", h.Name, "/secret/", "$PWD/", "/acl/", "$PWD/", "holdfast-nodes.default.svc", hosts)
		s.serve(h, inSite.Replace(variables)+" HOLDFAST_STATEFUL_SET=false HOLDFAST_REQUIREPASS="+password+" holdfast") // there is no API server
	}
	s.serve(s.hosts[0], imageVariables(s.t, "agent")+" HOLDFAST_USER=application HOLDFAST_PASSWORD="+secrets["holdfast-application/password"]+
		" holdfast agent --nodes "+hosts+" --http :8081 --listen 127.0.0.1:6380 --unix-socket $PWD/agent.sock")
	return "redis-cli -p 6380", password
}
