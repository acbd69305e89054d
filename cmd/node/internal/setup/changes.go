package setup

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/conf"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/resp/text"
)

// change is one line of the report that "holdfast init" prints, with the folders that it concerns. Changes are found by
// comparing file contents, so the report always matches what the hosts get.
type change struct {
	text    string
	folders []string
}

func (c *change) String() string {
	if c.folders == nil {
		return c.text
	}
	return fmt.Sprintf("%s (in %s)", c.text, strings.Join(c.folders, " "))
}

// noteFolder adds a line about a whole folder, such as its creation, to the report, unless the report has that line
// already.
func (r *report) noteFolder(text string) {
	if !slices.ContainsFunc(r.Changes, func(c *change) bool { return c.text == text }) {
		r.Changes = append(r.Changes, &change{text: text})
	}
}

func (r *report) note(folder, text string) {
	for _, c := range r.Changes {
		if c.text == text {
			c.folders = appendOnce(c.folders, folder)
			return
		}
	}
	r.Changes = append(r.Changes, &change{text, []string{folder}})
}

// secretValue matches the names, as valuesOf returns them, of the values that the report must hide.
var secretValue = regexp.MustCompile(`^(requirepass|password of |variable )`)

// describe adds lines to the report that say how a file's contents change. from is nil if the file is new.
func (r *report) describe(folder, file string, from, to []byte) {
	old, now := valuesOf(file, from), valuesOf(file, to)
	switch {
	case from == nil:
		r.note(folder, file+": created")
	case len(differing(old, now)) == 0:
		r.note(folder, file+": replaced")
	default:
		r.describeValues(folder, file, old, now)
	}
}

func (r *report) describeValues(folder, file string, old, now map[string]string) {
	for _, name := range differing(old, now) {
		show := func(value, hidden string) string {
			if value != "" && secretValue.MatchString(name) {
				return hidden
			}
			return cmp.Or(value, "(none)")
		}
		r.note(folder, fmt.Sprintf("%s: %s: %s -> %s", file, name, show(old[name], "(hidden)"), show(now[name], "(new, hidden)")))
	}
}

// affect records that a host which is already set up needs a new version of a file, and which settings in the file
// change. It warns of risky changes to the cluster secret and the backup key.
func (r *report) affect(folder, file string, from, to []byte) {
	if file == secretFile && from != nil && r.LockOut == nil && !acceptEachOther(from, to) {
		r.warn("nodes with the old and the new %s refuse each other until all have the new one; the manual shows a rotation without that", file)
	}
	if file == backupKeyFile && !bytes.Contains(to, bytes.TrimSpace(from)) {
		r.warn("%s may have lost a key, without which older backups cannot be read; the nodes' hosts still have it", file)
	}
	if bytes.Equal(from, to) { // an interrupted run has already written the file, so assume that every setting has changed
		from = nil
	}
	r.affected[folder] = slices.Concat(r.affected[folder], []string{file}, differing(valuesOf(file, from), valuesOf(file, to)))
}

// differing returns the sorted keys whose values differ between two maps.
func differing(old, now map[string]string) []string {
	all := maps.Clone(old)
	maps.Copy(all, now)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return old[name] == now[name] })
}

var aclPassword = regexp.MustCompile(`\s+[#<>!]\S*`)

// valuesOf parses a settings, env, ACL or certificate file into named values, for comparing two versions. It returns no
// values for other files, such as one that holds a single secret.
func valuesOf(file string, data []byte) map[string]string {
	values := map[string]string{}
	switch filepath.Ext(file) {
	case ".conf":
		lines, _ := conf.Parse(data)
		for _, line := range lines {
			values[line.Name] = strings.Join(line.Words, " ")
		}
	case ".env":
		variables, _ := flagvalue.Variables(data)
		for name, value := range variables {
			if s3Variable.MatchString(name) {
				// Report only S3 variables: in a malformed NAME=VALUE line, what looks like a name may be a secret.
				values["variable "+name] = value
			}
		}
	case ".acl":
		lines, _ := text.Lines(data)
		for _, line := range slices.DeleteFunc(lines, text.Line.IsComment) {
			rules := strings.Join(strings.FieldsFunc(line.Text, text.IsBlank)[1:], " ")
			user, rights, _ := strings.Cut(aclPassword.ReplaceAllString(rules, ""), " ")
			values["user "+user] = rights
			values["password of "+user] = strings.Join(aclPassword.FindAllString(rules, -1), "")
		}
	case ".crt":
		return certificateValues(data)
	}
	return values
}

func certificateValues(data []byte) map[string]string {
	var authorities []string
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue
		}
		if !c.IsCA {
			names := c.DNSNames
			for _, ip := range c.IPAddresses {
				names = append(names, ip.String())
			}
			return map[string]string{"names": strings.Join(names, ","), "issuer": c.Issuer.CommonName, "expiry": c.NotAfter.Format(time.RFC3339)}
		}
		authorities = append(authorities, c.Subject.CommonName)
	}
	return map[string]string{"CAs": strings.Join(authorities, ", ")}
}
