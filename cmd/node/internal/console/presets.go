package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session/preset"
	"holdfast/internal/detect"
)

const sampledKeys = 1000

// plan samples the keys, and plans their session policies as holdfast sessions detect does.
func (r *request) plan() (transfer.Sampled, detect.Plan, error) {
	conn, err := r.connect()
	if err != nil {
		return transfer.Sampled{}, detect.Plan{}, err
	}
	sampled, err := transfer.SampleConn(conn, sampledKeys)
	return sampled, sampled.Plan(detect.Answers{}, nil), err
}

// parametersOf returns the parameters by which the route policies/preset knows an application of a plan.
func parametersOf(a detect.Application) map[string]string {
	return map[string]string{"name": a.Name, "prefix": a.Prefix, "path": a.Path, "guest": a.Guest, "shape": a.Shape}
}

func detectFrameworks(r *request) (any, error) {
	sampled, plan, err := r.plan()
	found := []object{}
	for _, a := range plan.Applications {
		blocked := a.Blocks()
		framework := object{"users": a.Users, "anonymous": a.None, "unreadable": a.Unreadable, "doubt": a.Doubt(),
			"ambiguous": blocked && a.Users > 0, "blocked": blocked, "issues": issuesOf(a.Issues)}
		if isSettable(a) {
			framework["command"] = a.Command.String()
		}
		var names exact
		for field, name := range parametersOf(a) {
			text := strings.ToValidUTF8(name, "?")
			framework[field] = text
			names = names.with(field, name, text)
		}
		if names != nil {
			framework["exact"] = names
		}
		found = append(found, framework)
	}
	return object{"sampled": sampled.Keys, "keys": sampled.Total, "frameworks": found, "issues": issuesOf(plan.Issues)}, err
}

// isSettable reports whether holdfast sessions detect --apply would run an application's command.
func isSettable(a detect.Application) bool {
	return a.Command != nil && !a.Blocks() && !a.Has(detect.Exempt)
}

// issuesOf lists the issues that a plan leaves to the operator.
func issuesOf(issues []detect.Issue) []object {
	all := []object{}
	for _, issue := range issues {
		if !issue.Solved && !issue.Accepted {
			all = append(all, object{"code": issue.Name, "text": issue.Text(detect.Inline)})
		}
	}
	return all
}

func setPreset(r *request) (any, error) {
	p, known := preset.Lookup(r.Form.Get("name"))
	switch {
	case r.Form.Get("planned") == "1":
		return object{}, setPlannedPolicies(r)
	case known && r.Form.Get("shape") != "":
		return object{}, setShapedPreset(r, p)
	}
	args := redis.Args{"PRESET", r.Form.Get("name")}
	for _, option := range []string{"prefix", "path", "guest"} {
		if value := r.Form.Get(option); value != "" {
			args = args.Add(option, value)
		}
	}
	_, err := r.do("POLICY", args...)
	return object{}, err
}

// setPlannedPolicies runs the command that holdfast sessions detect --apply would run for the application in the
// request's parameters. It refuses if a new sample no longer gives the plan that the user has agreed to.
func setPlannedPolicies(r *request) error {
	if err := r.may("policy|preset"); err != nil {
		return err
	}
	_, plan, err := r.plan()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(plan.Applications, func(a detect.Application) bool {
		for name, value := range parametersOf(a) {
			if r.Form.Get(name) != value {
				return false
			}
		}
		return isSettable(a)
	})
	if i < 0 {
		return badRequest("the keys or the policies have changed, and no longer lead to this plan")
	}
	return r.run(plan.Applications[i].Command)
}

// setShapedPreset sets the policies of a framework preset together with a SHAPE, the form of the session ids, in one command.
func setShapedPreset(r *request, p preset.Preset) error {
	if err := r.may("policy|preset"); err != nil {
		return err
	}
	prefix := cmp.Or(r.Form.Get("prefix"), p.Prefix)
	f := preset.Finding{Preset: p, Prefix: prefix, Guess: r.Form.Get("path"), Guest: r.Form.Get("guest"), Shape: r.Form.Get("shape")}
	command, err := f.Command()
	if err != nil {
		return badRequest("%v", err)
	}
	return r.run(command)
}

func (r *request) run(command []string) error {
	_, err := r.do(command[0], redis.Args{}.AddFlat(command[1:])...)
	return err
}
