//go:build long

package setup

import (
	"fmt"
	"regexp"
	"strings"
)

// loseDirectory rebuilds init's whole directory from the hosts.
func (o *operator) loseDirectory(c *cluster) {
	o.finish(c)
	o.run("rm -r " + c.out + "; mkdir " + c.out + "; cp -r " + etc(c.agent, " ") + c.out + "/application")
	for _, host := range c.nodes {
		o.run("cp -r " + etc(host, " ") + c.out + "/" + host)
	}
	o.init(c, "--rebuild")
	o.finish(c)
	o.wantOwner(c)
}

// wantOwner checks that the operator and the application can log in and read, without any restart.
func (o *operator) wantOwner(c *cluster) {
	o.await("holdfast member list --config "+c.out+"/operator/cluster.conf | grep -cE '(leader|voter) +up'", fmt.Sprintln(len(c.nodes)))
	o.await("ssh "+c.agent+" redis-cli GET owner", c.out+"\n")
}

var moveAside = regexp.MustCompile(`(?m)^  (sudo .* mv .*)$`)

// restoreAfterMistake restores the cluster from a file. The first attempt has a typo, or names a wrong backup, which the operator
// notices after two installers.
func (o *operator) restoreAfterMistake(c *cluster) {
	o.finish(c)
	o.wantOwner(c)
	backUp := func(owner, file string) {
		o.await("ssh "+c.agent+" redis-cli SET owner "+owner, "OK")
		o.run("rm -f " + file + "; holdfast backup --full " + file + " --config " + c.out + "/operator/cluster.conf; chmod 644 " + file)
	}
	backUp("nobody", "/mnt/wrong.rdb")
	backUp(c.out, "/mnt/right.rdb")
	clear(c.settings)
	mistake := pick(o, "/mnt/rihgt.rdb", "/mnt/rihgt", "/mnt/wrong.rdb")
	said := o.beginRestore(c, mistake, c.nodes[1:3])
	if isTypo := mistake != "/mnt/wrong.rdb"; isTypo != strings.Contains(said, "the start would fail") {
		o.Fatalf("with %s, the installers say:\n%s", mistake, said)
	}
	if said := o.beginRestore(c, "/mnt/right.rdb", c.nodes); strings.Contains(said, "has data") {
		o.Fatal(said)
	}
	o.finish(c)
	o.wantOwner(c)
	o.init(c, "--restore-from ''")
	o.scheduleBackups(c)
}

// beginRestore follows the steps of a restore up to the installers of some hosts, and returns what those say.
func (o *operator) beginRestore(c *cluster, from string, hosts []string) (said string) {
	report := o.plan(c, "--backup-to '' --restore-from "+from)
	for _, host := range c.nodes {
		o.run("ssh " + host + " 'grep -qs cluster_id /var/lib/holdfast/node.json /var/lib/ssd/node.json || exit 0; " +
			moveAside.FindStringSubmatch(report)[1] + "; rm -rf /var/lib/ssd/*'")
	}
	for _, host := range hosts {
		o.run(fmt.Sprintf("! grep -qE '^(dir|max-clients) ' %s || sed -i /^backup-/d %[1]s", etc(host, "holdfast.conf"))) // an edited file
		answer, err := o.try(install(c.skipped[host], host))
		if strings.Contains(answer, "give the host's file the folder's restore settings") {
			o.run(fmt.Sprintf("sed -i /^restore-from/d %s; grep ^restore-from %s/holdfast.conf >> %[1]s",
				etc(host, "holdfast.conf"), c.skipped[host]))
			answer, err = o.try(install(c.skipped[host], host))
		}
		o.Logf("%s on %s: %v: %s", from, host, err, answer)
		o.merge(etc(host, ""), answer)
		said += answer
	}
	return said
}
