//go:build long && linux

package release

import (
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// phpShop installs a PHP page that counts a browser's visits in its session, and connects to the agent for each of them.
const phpShop = `mkdir -p /srv/shop
	echo '<?php if (!session_start()) http_response_code(500); echo "visit ", $_SESSION["n"] = ($_SESSION["n"] ?? 0) + 1;' > /srv/shop/index.php
	cat > /etc/systemd/system/shop.service <<-END
		[Service]
		User=www-data
		StandardError=null
		ExecStart=$(ls /usr/bin/php?.?) -n -d extension=igbinary -d extension=redis -d session.save_handler=redis \
			-d "session.save_path='tcp://127.0.0.1:6379?timeout=60&read_timeout=60'" -S 127.0.0.1:3000 -t /srv/shop
		[Install]
		WantedBy=multi-user.target
	END
	systemctl enable --now shop`

const visitShop = "curl --silent --show-error --fail --cookie /root/jar --cookie-jar /root/jar http://127.0.0.1:3000"

// packageManager has the commands that install the previous and the present release, and ask which one is installed.
type packageManager struct{ previous, present, query string }

// testUnpreparedUpgrade has an operator who has read nothing: they install the package, paste what it prints, and install it
// again. The host was set up by hand, with a node that has neither a password nor a backup key, an agent, and PHP as www-data.
func testUnpreparedUpgrade(t *testing.T, shared string) {
	need.Programs(t, "php", "curl", "cpio")
	deb := buildPackage(t, shared, previousVersion, harness.Format8Release)
	const dpkg, rpm = "dpkg --force-confold --install /shared/", "rpm --dbpath /var/lib/rpm --nodeps " // rpm knows none of Debian's packages
	for name, manager := range map[string]packageManager{
		"deb": {dpkg + deb, dpkg + "old/" + releaseName + ".deb", "dpkg-query --show --showformat '${Status} ${Version}' holdfast | grep 'ok installed'"},
		"rpm": {rpm + "--upgrade --oldpackage /shared/" + strings.TrimSuffix(deb, "deb") + "rpm", rpm + "--upgrade /shared/old/" + releaseName + ".rpm",
			"rpm --dbpath /var/lib/rpm --query holdfast"},
	} {
		t.Run(name, func(t *testing.T) { testPastedUpgrade(bootMachines(t, 1, shared)[0], manager) })
	}
}

func testPastedUpgrade(m machine, manager packageManager) {
	const (
		processes = "systemctl show --value --property MainPID holdfast holdfast-agent"
		installed = "find /etc/holdfast /usr/bin/holdfast /usr/lib/systemd/system/holdfast* -type f -printf '%p %i %T@\n'"
		restart   = "systemctl restart holdfast holdfast-agent"
		backUp    = "holdfast backups now" + nodeConfig
	)
	m.run(addWebAccount + "; " + manager.previous)
	m.run(`install -d -o holdfast /var/lib/holdfast/backups
		printf 'listen 127.0.0.1:6380\nbackup-to /var/lib/holdfast/backups\nbackup-log-every 1s' >> /etc/holdfast/holdfast.conf
		echo HOLDFAST_NODES=127.0.0.1:6380 >> /etc/holdfast/agent.env
		systemctl enable --now holdfast holdfast-agent`)
	m.run(phpShop)
	m.await(visitShop, "visit 1")
	m.run(visitShop, "visit 2")
	m.await(backUp, "keys.rdb, ")

	before := m.run(processes + "; " + installed)
	refusal := m.run("! "+manager.present, "NOT upgraded", "local-users", "backup-key-file") // nobody is connected
	m.t.Log(refusal)
	if after := m.run(processes + "; " + installed); after != before {
		m.t.Fatalf("the refusal has changed\n%sto\n%s", before, after)
	}
	m.run(manager.query, previousVersion)
	m.run("systemctl stop holdfast holdfast-agent; ! "+manager.present+"; "+restart, "NOT upgraded")

	endVisits := m.startVisits()
	m.run("cd /root; umask 077; sudo() { \"$@\"; }\n" + printedCommands(refusal))
	m.run("/root/holdfast-new/usr/bin/holdfast check", "The node can start", "The agent can start")
	m.run(restart + "; holdfast version; ! journalctl --unit 'holdfast*' | grep 'status=78'")
	m.run(manager.present+"; "+manager.query, releaseVersion)
	m.await(backUp, "keys.rdb.age, ")
	m.run("holdfast backups verify"+nodeConfig+" $(ls /var/lib/holdfast/backups/*.rdb | tail -1)", "1 key")
	endVisits()
	m.wantOnlyTheShop()

	m.reboot()
	m.wantOnlyTheShop()

	endVisits = m.startVisits()
	m.run("holdfast upgrade hold 1d" + nodeConfig + "; " + manager.previous)
	m.run("for pid in $("+processes+"); do /proc/$pid/exe version; done", strings.Repeat("holdfast "+previousVersion+"\n", 2))
	m.run("holdfast backups verify"+nodeConfig, "1 key")
	m.run(manager.present)
	endVisits()
	m.wantOnlyTheShop()
}

func printedCommands(text string) (script string) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "    ") {
			script += line
		}
	}
	return script
}

// wantOnlyTheShop checks that the shop still knows its visitor, and that another account reaches neither the agent nor the node.
func (m machine) wantOnlyTheShop() {
	m.t.Helper()
	m.await("holdfast health 127.0.0.1:8080")
	m.await(visitShop, "visit ")
	if page := m.run(visitShop, "visit "); page == "visit 2" {
		m.t.Error("the session is lost")
	}
	for _, port := range []string{"6379", "6380"} {
		m.run("! setpriv --reuid 4242 redis-cli -e -p "+port+" DBSIZE", "DENIED")
	}
}

// startVisits requests one page after another. The function that it returns ends that, and wants no page to have failed or to
// have lost the session.
func (m machine) startVisits() (end func()) {
	m.run(`rm -f /root/enough; : > /root/pages
		systemd-run --unit visits sh -c 'until test -e /root/enough; do ` + visitShop + `; echo; sleep .02; done >> /root/pages 2>&1'`)
	m.await("cat /root/pages", "visit ")
	return func() {
		m.t.Helper()
		m.await("touch /root/enough; ! systemctl is-active visits")
		pages := strings.Split(strings.TrimSpace(m.run("cat /root/pages")), "\n")
		for _, page := range pages {
			if !strings.HasPrefix(page, "visit ") || page == "visit 1" {
				m.t.Fatalf("one of %d pages is %q", len(pages), page)
			}
		}
		m.t.Logf("%d pages, none failed", len(pages))
	}
}
