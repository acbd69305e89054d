//go:build long

package setup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A careless operator never keeps a service from starting in its own cluster and with its data, and the printed steps always
// lead to hosts that accept each other. Each round has every action once, in a random order.
func TestCarelessOperator(t *testing.T) {
	seed := need.Seed(t)
	t.Log("seed", seed)
	t.Parallel()
	for run := range 4 {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			o := newOperator(t, rand.New(rand.NewPCG(seed, uint64(run))))
			actions := []func(*cluster){o.repeatInit, o.repeatInit, o.rotateKeys, o.changeHosts, o.rotateSecret, o.rotatePassword, o.bringCertificates,
				o.editFile, o.moveData, o.losePrivate, o.loseDirectory, o.restoreAfterMistake,
				o.installAnywhere, o.installAnywhere, o.installOutdated, o.installOverOther}
			for range 3 {
				for _, i := range o.dice.Perm(len(actions)) {
					actions[i](pick(o, o.clusters...))
					o.checkHosts()
				}
				for _, c := range o.clusters {
					o.finish(c)
					o.wantAccepted(c)
				}
			}
		})
	}
}

// cluster is what the operator means one to be.
type cluster struct {
	out      string
	nodes    []string
	agent    string
	settings map[string]string // of the nodes
	secrets  []string          // all that it has ever had, with the application's passwords
	ownCA    *harness.CA       // nil while it has generated certificates

	skipped  map[string]string // the folders that hosts still have to get
	commands []string          // the other printed steps that remain
	copies   []string          // of out, from earlier times
}

type operator struct {
	*site
	dice     *rand.Rand
	clusters []*cluster
	hosts    int
	touched  map[string]bool // the hosts that have run an installer since the last check
}

const handMade = "h200"

func pick[T any](o *operator, from ...T) T { return from[o.dice.IntN(len(from))] }

func (o *operator) newHost() string {
	o.hosts++
	return fmt.Sprint("h", o.hosts)
}

func (o *operator) newSecret() string { return fmt.Sprintf("hush-%020d", o.dice.Uint64()) }

func newOperator(t *testing.T, dice *rand.Rand) *operator {
	o := &operator{site: newSite(t), dice: dice, touched: map[string]bool{}}
	o.startByHand(handMade)
	o.write("keys", "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hush\n")
	for _, out := range []string{"shop", "blog"} {
		c := &cluster{out: out, nodes: []string{o.newHost(), o.newHost(), o.newHost()}, agent: o.newHost(), skipped: map[string]string{}}
		o.follow("--out "+out+" --hosts "+strings.Join(c.nodes, ":7000,")+":7000", c.agent)
		c.secrets = strings.Fields(o.read(out+"/private/cluster.secret") + o.read(out+"/private/application.password"))
		o.await("ssh "+c.agent+" redis-cli SET owner "+out, "OK")
		o.scheduleBackups(c)
		o.clusters = append(o.clusters, c)
	}
	return o
}

// scheduleBackups names a bucket that does not exist, beside which no new cluster would form.
func (o *operator) scheduleBackups(c *cluster) {
	c.settings = map[string]string{"backup-to": "s3://" + c.out, "backup-s3-endpoint": "http://127.0.0.1:9000"}
	o.plan(c, "--backup-to s3://"+c.out+" --backup-s3-endpoint http://127.0.0.1:9000 --backup-s3-keys-file keys")
	o.finish(c)
}

// strays returns a prefix for a script, with variables that are meant for something else.
func (o *operator) strays() string {
	return "export HOLDFAST_BACKUP_S3_ADDRESSING=virtual " + pick(o, "HOLDFAST_BACKUP_TO=/mnt/stray", "HOLDFAST_BACKUP_S3_ENDPOINT=http://127.0.0.1:1", "HOLDFAST_BACKUP_S3_IAM=perhaps") +
		" " + pick(o, "HOLDFAST_DIR=/var/lib/stray", "HOLDFAST_CONFIG=/mnt/shop/operator/cluster.conf", "HOLDFAST_SECRET=hush", "HOLDFAST_NODES=h1") + "; "
}

// plan runs init with stray variables, and notes its steps.
func (o *operator) plan(c *cluster, flags string) (report string) {
	report = o.run(o.strays()+"holdfast init --out "+c.out+" "+flags, "ignored HOLDFAST_BACKUP")
	o.Logf("holdfast init --out %s %s\n%s", c.out, flags, report)
	for _, secret := range append(slices.Clone(c.secrets), "hush", "power a node off") {
		if strings.Contains(report, secret) {
			o.Fatalf("init has printed %q", secret)
		}
	}
	o.merge(c.out+"/*", report)
	o.checkSettings(c, func(host string) string { return c.out + "/" + host + "/holdfast.conf" })
	for _, step := range steps(report, c.agent) {
		switch words := strings.Fields(step); {
		case words[0] == "scp":
			c.skipped[strings.TrimSuffix(words[3], ":")] = words[2]
		case !strings.Contains(step, "/install.sh") && !slices.Contains(c.commands, step):
			c.commands = append(c.commands, step)
		}
	}
	return report
}

// init is plan, and follows only some of the steps.
func (o *operator) init(c *cluster, flags string) {
	if strings.Contains(o.plan(c, flags), "a client with") && c.ownCA != nil {
		o.bringCertificates(c)
		return
	}
	c.copies = append(c.copies, fmt.Sprint(c.out, len(c.copies)))
	o.run("cp -r " + c.out + " " + c.copies[len(c.copies)-1])
	for _, host := range slices.Sorted(maps.Keys(c.skipped)) {
		pick(o, o.complete, o.interrupt, func(*cluster, string) {})(c, host)
	}
}

var ownLines = regexp.MustCompile(`(?m)^(dir|max-clients) .*\n`)

// merge takes the new settings that a message names into the edited files. The operator's own certificates stay.
func (o *operator) merge(dir, message string) {
	paths, _ := filepath.Glob(o.path(dir + "/*.new"))
	for _, path := range paths {
		name := strings.TrimSuffix(strings.TrimPrefix(path, o.dir), ".new")
		if !strings.Contains(message, filepath.Base(path)) {
			o.Fatalf("nothing tells of %s:\n%s", path, message)
		}
		if filepath.Ext(name) == ".conf" {
			o.write(name, ownLines.ReplaceAllString(o.read(name+".new"), "")+strings.Join(ownLines.FindAllString(o.read(name), -1), ""))
		}
		o.must(os.Remove(path))
	}
}

func (o *operator) complete(c *cluster, host string) {
	script := install(c.skipped[host], host)
	if host == c.agent {
		script += " www-data"
	}
	said := o.run(o.strays() + script)
	o.Logf("%s on %s: %s", c.skipped[host], host, said)
	o.merge(etc(host, ""), said)
	o.touched[host] = true
	delete(c.skipped, host)
}

// attempt runs an installer that may fail, on a host that has a service.
func (o *operator) attempt(host, script string) {
	if o.read("hosts/"+host+"/lib/holdfast.log")+o.read("hosts/"+host+"/lib/holdfast-agent.log") == "" {
		return
	}
	said, _ := o.try(o.strays() + script)
	o.Logf("%s: %s", script, said)
	o.run("rm -rf hosts/" + host + "/home/*")
	o.touched[host] = true
}

// interrupt makes the installer fail at a file, or kills it a few turns of a loop after it has begun to replace them.
func (o *operator) interrupt(c *cluster, host string) {
	kill := fmt.Sprintf(`ssh %s 'touch began; sh /mnt/%s/install.sh & until test /etc/holdfast/.installed -nt began || ! test -e /proc/$!/exe; do :; done
		i=0; while test $((i+=1)) -lt %d; do :; done; kill -9 $!; wait $!'`, host, c.skipped[host], o.dice.IntN(4000))
	file := pick(o, "", ".installed/") + pick(o, "node.crt", "node.key", "cluster.secret", "holdfast.conf")
	o.attempt(host, pick(o, kill, failAt(file, c.skipped[host], host)))
}

// finish follows the printed steps that remain.
func (o *operator) finish(c *cluster) {
	for _, host := range slices.Sorted(maps.Keys(c.skipped)) {
		o.complete(c, host)
	}
	for _, command := range c.commands {
		if _, rest, isRemoval := strings.Cut(command, "member remove "); isRemoval {
			o.awaitNodes(c)
			o.run("ssh " + strings.Fields(rest)[0] + " systemctl stop holdfast")
		}
		o.await(command)
	}
	c.commands = nil
}

func (o *operator) repeatInit(c *cluster) {
	flags := pick(o, "", "--renew") + pick(o, "", " --hosts "+strings.Join(c.nodes, ","))
	n := o.dice.IntN(100)
	for _, s := range [][2]string{{"backup-to", "s3://bucket"}, {"backup-s3-endpoint", "http://127.0.0.1:90"}, {"backup-s3-region", "home"}} {
		if o.dice.IntN(3) == 0 {
			c.settings[s[0]] = fmt.Sprint(s[1], n)
			flags += " --" + s[0] + " " + c.settings[s[0]]
		}
	}
	o.init(c, flags)
}

func (o *operator) rotateKeys(c *cluster) {
	o.write("keys", "export AWS_ACCESS_KEY_ID=id\r\nexport AWS_SECRET_ACCESS_KEY="+o.newSecret()+"\r\nDATABASE_PASSWORD=hush-unrelated\r\n")
	o.init(c, "--backup-s3-keys-file keys"+pick(o, "", " --backup-to "+c.settings["backup-to"]))
}

// changeHosts adds, replaces or drops one.
func (o *operator) changeHosts(c *cluster) {
	o.finish(c)
	port := ""
	if len(c.nodes) == 3 {
		c.nodes, port = append(c.nodes, o.newHost()), ":7000"
	}
	if port == "" || pick(o, true, false) {
		dropped := o.dice.IntN(3)
		c.nodes = slices.Delete(c.nodes, dropped, dropped+1)
	}
	o.init(c, "--hosts "+strings.Join(c.nodes, ",")+port)
	o.finish(c)
}

func (o *operator) rotateSecret(c *cluster) {
	file := c.out + "/private/cluster.secret"
	old, next := o.read(file), o.newSecret()+"\n"
	c.secrets = append(c.secrets, strings.TrimSpace(next))
	for _, content := range []string{old + next, next + old, next} {
		o.write(file, content)
		o.init(c, "")
		o.checkHosts()
	}
}

func (o *operator) rotatePassword(c *cluster) {
	o.finish(c)
	c.secrets = append(c.secrets, o.newSecret())
	user := pick(o, "application", "operator", "default")
	o.changePassword(c.out, user, c.secrets[len(c.secrets)-1])
	o.init(c, "")
	if user == "default" {
		o.finish(c)
	}
}

func (o *operator) bringCertificates(c *cluster) {
	var err error
	c.ownCA, err = harness.NewCA(o.dir, "company")
	o.must(err)
	o.run("for folder in application operator monitoring; do cp company.crt " + c.out + "/$folder/ca.crt; done")
	c.skipped[c.agent] = c.out + "/application"
	for _, host := range c.nodes {
		c.skipped[host] = c.out + "/" + host
		_, _, err := c.ownCA.Issue(o.path("own"), host, 2000*time.Hour)
		o.must(err)
		o.run("cp own.crt " + c.skipped[host] + "/node.crt")
		if pick(o, true, false) {
			o.attempt(host, install(c.skipped[host], host)) // the key is forgotten
		}
		o.run("cp own.key " + c.skipped[host] + "/node.key")
	}
	o.init(c, "")
}

func (o *operator) editFile(c *cluster) {
	host := pick(o, c.nodes...)
	file := pick(o, etc(host, "holdfast.conf"), etc(c.agent, "agent.conf"), c.out+"/"+host+"/holdfast.conf", c.out+"/application/agent.conf")
	o.Log("editing", file)
	o.run(fmt.Sprintf("sed -i /^max-clients/d %s; echo max-clients %d >> %[1]s", file, 100+o.dice.IntN(100)))
}

func (o *operator) moveData(c *cluster) {
	host := pick(o, c.nodes...)
	o.Log("moving the data of", host)
	o.run("ssh " + host + ` 'test ! -e /var/lib/ssd || exit 0; systemctl stop holdfast; mv /var/lib/holdfast /var/lib/ssd
		sed -i "s#^dir .*#dir /var/lib/ssd#" /etc/holdfast/holdfast.conf; systemctl start holdfast'`)
}

func (o *operator) losePrivate(c *cluster) {
	o.run("rm -r " + c.out + "/private" + pick(o, "", "", "/plan.json", "/ca.key", "/cluster.secret"))
	o.init(c, "--rebuild")
}

// installAnywhere gives a node or an agent a folder of its kind from any cluster and time.
func (o *operator) installAnywhere(c *cluster) {
	from := pick(o, o.clusters...)
	out, host := pick(o, append([]string{from.out}, from.copies...)...), pick(o, c.nodes...)
	o.attempt(host, install(out+"/"+pick(o, from.nodes...), host))
	o.attempt(c.agent, install(out+"/application", c.agent))
}

func (o *operator) installOutdated(c *cluster) {
	for _, host := range c.nodes {
		o.attempt(host, install(pick(o, append([]string{c.out}, c.copies...)...)+"/"+host, host))
	}
}

// installOverOther gives hosts the folders of a new cluster with their names.
func (o *operator) installOverOther(c *cluster) {
	o.run("rm -rf again; holdfast init --out again --hosts " + handMade + "," + strings.Join(c.nodes, ":7000,"))
	for _, host := range []string{handMade, pick(o, c.nodes...)} {
		o.attempt(host, install("again/"+host, host))
	}
	o.attempt(c.agent, install("again/application", c.agent))
}

// checkHosts wants each service able to start, with its data and the secrets of its cluster.
func (o *operator) checkHosts() {
	if o.touched[handMade] {
		o.run("ssh "+handMade+" 'systemctl restart holdfast; redis-cli GET owner; systemctl stop holdfast'", "hand\n")
	}
	for _, c := range o.clusters {
		secrets := o.read(etc(c.agent, "application.password"))
		if o.touched[c.agent] {
			o.run("ssh "+c.agent+checkAgent, "The agent can start")
		}
		for _, host := range c.nodes {
			secrets += o.read(etc(host, "cluster.secret"))
			if o.touched[host] {
				o.run("ssh "+host+checkNode, "The node can start")
			}
			if keys := o.read(etc(host, "s3.env")); strings.Contains(keys, "export") || strings.Contains(keys, "unrelated") {
				o.Fatalf("%s has %s", host, keys)
			}
		}
		for secret := range strings.FieldsSeq(secrets) {
			if !slices.Contains(c.secrets, secret) {
				o.Fatalf("a host of %s has another cluster's secret", c.out)
			}
		}
	}
	clear(o.touched)
}

func (o *operator) checkSettings(c *cluster, file func(host string) string) {
	for _, host := range c.nodes {
		want := maps.Clone(c.settings)
		want["announce"] = host + ":7000"
		for name, value := range want {
			if got := o.read(file(host)); !strings.Contains(got, "\n"+name+" "+value+"\n") {
				o.Fatalf("%s lacks %s %s:\n%s", file(host), name, value, got)
			}
		}
	}
}

// awaitNodes reads at each node with the files that the application's host has. A read needs the leader to accept that node.
func (o *operator) awaitNodes(c *cluster) {
	for _, host := range c.nodes {
		o.await(fmt.Sprintf("cd %s; REDISCLI_AUTH=$(cat application.password) redis-cli -h %s -p 7000 --user application --tls --cacert ca.crt GET owner",
			etc(c.agent, ""), host), c.out+"\n")
	}
}

// wantAccepted checks the cluster as it runs, and after a restart of everything.
func (o *operator) wantAccepted(c *cluster) {
	o.checkSettings(c, func(host string) string { return etc(host, "holdfast.conf") })
	o.awaitNodes(c)
	o.run("for host in " + strings.Join(c.nodes, " ") + "; do ssh $host systemctl restart holdfast & done; wait")
	o.awaitNodes(c)
	o.run("ssh " + c.agent + " systemctl restart holdfast-agent")
	o.await("ssh "+c.agent+" redis-cli GET owner", c.out+"\n")
	o.await("holdfast member list --config "+c.out+"/operator/cluster.conf | grep -cE '(leader|voter) +up'", fmt.Sprintln(len(c.nodes)))
}
